conclave_test(test_compose SOURCES test_compose.c LIBS conclave_compose)
conclave_test(test_stack SOURCES test_stack.c LIBS conclave_compose)
target_compile_definitions(test_stack PRIVATE "CONCLAVE_STACK_KEYS_MD=\"${PROJECT_SOURCE_DIR}/docs/reference/STACK-KEYS.md\"")
conclave_test(test_stack_planner SOURCES test_stack_planner.c LIBS conclave_state_world)
