# The commands of the users' guides, typed as they stand.
conclave_pytest(test_guides test_guides.py 1200)
conclave_pytest(test_guide_coverage test_guide_coverage.py 60)
