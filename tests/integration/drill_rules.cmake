conclave_pytest(test_drill_rules test_drill_rules.py 600)
conclave_pytest(test_drill_company test_drill_company.py 600)
conclave_pytest(test_drill_sites ../containers/test_drill_sites.py 600)
