conclave_pytest(test_marathon_api test_marathon_api.py 900)
conclave_pytest(test_app_names ../containers/test_app_names.py 600)
