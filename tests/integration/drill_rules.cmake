conclave_pytest(test_drill_rules test_drill_rules.py 600)
