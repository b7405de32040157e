# The clients for Python and TypeScript, against real nodes.
cairn_script_test(python_cluster_test.py TIMEOUT 600)
cairn_script_test(python_package_test.py TIMEOUT 600)
cairn_script_test(python_docs_test.py TIMEOUT 600)
cairn_script_test(python_kafka_test.py TIMEOUT 400)
cairn_script_test(python_test.py TIMEOUT 400)
cairn_script_test(python_work_test.py TIMEOUT 400)

if(NOT CAIRN_SANITIZE)
  foreach(name browser client cluster kafka package worker)
    add_test(NAME clients_typescript_${name}_test
      COMMAND node ${CMAKE_CURRENT_SOURCE_DIR}/typescript_${name}_test.mjs)
    set_tests_properties(clients_typescript_${name}_test PROPERTIES
      LABELS clients TIMEOUT 600 SKIP_RETURN_CODE 77
      ENVIRONMENT "CAIRN_BIN_DIR=${PROJECT_BINARY_DIR}/bin;CAIRN_E2E_DIR=${PROJECT_BINARY_DIR}/e2e")
  endforeach()
endif()
