conclave_pytest(test_openapi test_openapi.py 300)
conclave_pytest(test_router_rules test_router_rules.py 300)
