conclave_pytest(test_openapi test_openapi.py 300)
conclave_pytest(test_openapi_keys test_openapi_keys.py 300)
conclave_pytest(test_router_rules test_router_rules.py 300)
