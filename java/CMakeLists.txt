# libmesos.so, for frameworks on the Java classes of Mesos: docs/FRAMEWORKS.md. It links against libc alone, so it has
# its own position-independent copies of the few files that it shares with the program.
set(CMAKE_INTERPROCEDURAL_OPTIMIZATION OFF)
set(shared base/buf.c base/check.c base/clock.c base/err.c base/number.c base/text_file.c net/address.c
  net/http_response.c wire/canonical.c wire/json/base64.c wire/json/lex.c wire/recordio.c)
list(TRANSFORM shared PREPEND "${PROJECT_SOURCE_DIR}/src/")
set(client call_queue.c channel.c detector.c driver.c exchange.c id_set.c libssl.c live_tasks.c master_string.c
  messages.c note.c executor_session.c pb.c registration.c sender.c session.c zk_lookup.c)
set(natives binding.c callbacks.c executor_driver.c jvm.c native_library.c scheduler_driver.c v1_scheduler.c)
set_source_files_properties(${shared} ${client} ${natives} PROPERTIES COMPILE_OPTIONS -fPIC)

# The part that knows nothing of Java. The fuzz targets link it.
conclave_library(conclave_mesos_client SOURCES ${shared} ${client} LIBS conclave_llhttp Threads::Threads ${CMAKE_DL_LIBS})
target_include_directories(conclave_mesos_client PUBLIC . ${OPENSSL_INCLUDE_DIRS})

file(GLOB jdks /usr/lib/jvm/*)
find_path(JNI_INCLUDE_DIR jni.h HINTS ENV JAVA_HOME PATHS ${jdks} PATH_SUFFIXES include DOC "Directory with a JDK's jni.h")
if(NOT JNI_INCLUDE_DIR)
  message(STATUS "libmesos.so is not built, because no JDK was found: ./dev deps java installs one")
  return()
endif()

add_library(mesos MODULE ${natives})
target_include_directories(mesos SYSTEM PRIVATE "${JNI_INCLUDE_DIR}" "${JNI_INCLUDE_DIR}/linux")
target_link_libraries(mesos PRIVATE conclave_mesos_client)
# nodelete: a driver's thread may outlive the class loader that loaded the library.
target_link_options(mesos PRIVATE "LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/exports.map" LINKER:-z,nodelete)
set_target_properties(mesos PROPERTIES LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")
# A directory of its own keeps it apart from the library of Apache Mesos.
install(TARGETS mesos LIBRARY DESTINATION lib/conclave)
add_dependencies(install_targets mesos)
