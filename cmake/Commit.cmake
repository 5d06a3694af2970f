# Runs at every build: cmake -Dsource=DIR -Dfile=FILE -P Commit.cmake writes base/version.c with the commit of DIR into FILE.
# An unchanged FILE is not touched.
set(commit "$Format:%H$") # `git archive` fills this in (.gitattributes)
if(EXISTS "${source}/.git")
  execute_process(COMMAND git -C "${source}" rev-parse HEAD OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
set(suffix "")
if(commit MATCHES "^[0-9a-f]+$")
  string(SUBSTRING "+${commit}" 0 9 suffix)
endif()
file(CONFIGURE OUTPUT "${file}" CONTENT "#define CONCLAVE_COMMIT_SUFFIX \"${suffix}\"\n#include \"base/version.c\"\n")
