# Short tests of features whose other tests are too slow for ./dev test.
conclave_pytest(test_backup_smoke ../containers/test_backup_smoke.py 600)
conclave_pytest(test_drill_smoke test_drill_smoke.py 600)
conclave_pytest(test_proxy_smoke ../containers/test_proxy_smoke.py 600)
