add_library(conclave_fuzz_replay OBJECT replay.c)
target_link_libraries(conclave_fuzz_replay PRIVATE conclave_options)

file(GLOB CONCLAVE_FUZZ_LISTS CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*.cmake")
foreach(list IN LISTS CONCLAVE_FUZZ_LISTS)
  include(${list})
endforeach()
