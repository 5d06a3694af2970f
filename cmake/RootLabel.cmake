# Labels the test programs that need root, so that an ordinary user can run `ctest -LE root`.
#
# The label is derived from the declaration with which a script skips itself. tools/suite/root_label.py reports scripts
# that lack one. The last pattern covers tests/containers/rig.py, whose entry points call need_root().
set(CONCLAVE_ROOT_DECLARATION "needs?_root|skipif\\(os.geteuid|^from rig import.* (main|enter)(,| |$)")

function(conclave_label_root name)
  set_property(TEST ${name} APPEND PROPERTY LABELS root)
  set_property(TEST ${name} PROPERTY SKIP_RETURN_CODE 77)
endfunction()

# CMake cannot read a test's command later, so this wraps add_test(NAME ...).
function(add_test keyword name)
  cmake_parse_arguments(PARSE_ARGV 2 ARG "" "" "") # Unlike ARGN, this preserves semicolons in arguments.
  _add_test(${keyword} ${name} ${ARG_UNPARSED_ARGUMENTS})
  set(scripts ${ARGN})
  list(FILTER scripts INCLUDE REGEX "^/.*\\.py$")
  foreach(script IN LISTS scripts)
    file(STRINGS "${script}" declarations REGEX "${CONCLAVE_ROOT_DECLARATION}")
    if(declarations)
      # The call is deferred to the end of the directory, because the caller is about to overwrite LABELS.
      cmake_language(EVAL CODE "cmake_language(DEFER CALL conclave_label_root [[${name}]])")
      return()
    endif()
  endforeach()
endfunction()
