# measures the log alone, without scheduler and HTTP: three processes on loopback
add_executable(replica_bench replica_bench.c)
target_link_libraries(replica_bench PRIVATE conclave_consensus)

# measures the pure core alone: commands applied a second, memory and snapshot of a task
add_executable(state_bench state_bench.c)
target_link_libraries(state_bench PRIVATE conclave_command_make)

# measures the longest pieces of the leader's work on its one thread
add_executable(turn_bench turn_bench.c ../lib/fake_stream.c)
target_link_libraries(turn_bench PRIVATE conclave_scheduler conclave_command_make)

# measures the planner of services over the pure core
add_executable(planner_bench planner_bench.c)
target_link_libraries(planner_bench PRIVATE conclave_state_world)

# measure the pool: its costs by the size of the cluster, and how tightly it packs a trace
foreach(name pool_bench pool_trace)
  add_executable(${name} ${name}.c)
  target_link_libraries(${name} PRIVATE conclave_state_world)
endforeach()

# The loads of the benches; run by tests/bench/bench.py, never by ctest.
foreach(load commit_load register_load soak_load)
  add_executable(${load} ${load}.c load_hello.c)
  target_link_libraries(${load} PRIVATE conclave_net conclave_wire conclave_proto conclave_base PkgConfig::CURL)
endforeach()

add_executable(read_load read_load.c)
target_link_libraries(read_load PRIVATE conclave_base)

# measures the size of the usage history, and a query; run by tests/campaigns/usage_history.py
add_executable(history_bench history_bench.c)
target_include_directories(history_bench PRIVATE ../lib)
target_link_libraries(history_bench PRIVATE conclave_agent_history)
