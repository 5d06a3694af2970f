# The web page in Chromium.
add_test(NAME page COMMAND python3 "${PROJECT_SOURCE_DIR}/tests/page/screens.py")
set_tests_properties(page PROPERTIES LABELS integration TIMEOUT 480 ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
conclave_pytest(test_backup_page ../page/test_backup_page.py 480)
conclave_pytest(test_site_page ../page/test_site_page.py 480)
conclave_pytest(test_incident_page ../page/test_incident_page.py 480)
conclave_pytest(test_application_page ../page/test_application_page.py 480)
conclave_pytest(test_operation_page ../page/test_operation_page.py 480)
