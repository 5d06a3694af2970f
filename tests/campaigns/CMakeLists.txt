# The short forms of ./dev campaign, and the test of its judges.
add_executable(campaign_task task.c)
target_link_libraries(campaign_task PRIVATE conclave_options)
set_target_properties(campaign_task PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")
foreach(name services jobs updates volumes moves batches exclusive replicated)
  add_test(NAME campaign_${name} COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/campaign.py" ${name} --short)
  set_tests_properties(campaign_${name} PROPERTIES LABELS integration TIMEOUT 480 SKIP_RETURN_CODE 77
    ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
endforeach()
conclave_pytest(test_batch_judge test_batch_judge.py 60)
add_test(NAME campaign_judges COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/test_judges.py")
set_tests_properties(campaign_judges PROPERTIES LABELS integration TIMEOUT 60)
add_test(NAME campaign_product COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/product/main.py" --short)
set_tests_properties(campaign_product PROPERTIES LABELS integration TIMEOUT 480 SKIP_RETURN_CODE 77
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
conclave_pytest(test_product_model test_product_model.py 60)
add_test(NAME campaign_against COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/against/short.py")
set_tests_properties(campaign_against PROPERTIES LABELS integration TIMEOUT 900 SKIP_RETURN_CODE 77
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
conclave_pytest(test_against_compare test_against_compare.py 60)
conclave_pytest(test_year_model test_year_model.py 60)
# The campaign links its own static program. This target subjects the source to the warnings and to lint.
add_library(campaign_part OBJECT product/part.c product/drbd/store.c)
target_link_libraries(campaign_part PRIVATE conclave_options)
add_test(NAME campaign_year COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/year/week.py")
set_tests_properties(campaign_year PROPERTIES LABELS integration TIMEOUT 900 RUN_SERIAL ON SKIP_RETURN_CODE 77
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
