# The style checks run as tests. Each checker first proves that it detects a violation.
foreach(checker check_layers check_tidy)
  add_test(NAME house/${checker}
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${checker}.py ${PROJECT_SOURCE_DIR})
  add_test(NAME house/${checker}_self_test
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${checker}.py --self-test)
  set_tests_properties(house/${checker} house/${checker}_self_test PROPERTIES LABELS house TIMEOUT 60)
endforeach()

# A test is skipped if its tool is missing. The next CMake run looks for the tool again.
function(cairn_house_test name tool package)
  if(tool)
    add_test(NAME house/${name} COMMAND ${ARGN} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  else()
    add_test(NAME house/${name} COMMAND sh -c "echo 'package ${package} is not installed'; exit 77")
  endif()
  set_tests_properties(house/${name} PROPERTIES LABELS house TIMEOUT 120 SKIP_RETURN_CODE 77)
endfunction()

add_test(NAME house/known_bugs
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/check_known_bugs.py ${PROJECT_SOURCE_DIR})
set_tests_properties(house/known_bugs PROPERTIES LABELS house TIMEOUT 60)

add_test(NAME house/lint_self_test
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/linters/lint_test.py)
set_tests_properties(house/lint_self_test PROPERTIES LABELS house TIMEOUT 300)

find_program(CAIRN_CLANG_FORMAT NAMES clang-format-14)
cairn_house_test(format "${CAIRN_CLANG_FORMAT}" clang-format-14 scripts/format.sh --check)
# The scripts that scripts/lint leaves out.
find_program(CAIRN_SHELLCHECK shellcheck)
cairn_house_test(shellcheck "${CAIRN_SHELLCHECK}" shellcheck
  ${CAIRN_SHELLCHECK} -x scripts/setup scripts/build scripts/up scripts/test scripts/format.sh
    .ci/run .githooks/pre-commit deploy/helm/cairn/files/start.sh
    scripts/package deploy/debian/postinst deploy/debian/postrm deploy/debian/prerm)
