add_subdirectory(spec)
add_subdirectory(body)
add_subdirectory(compose)
add_subdirectory(marathon)
