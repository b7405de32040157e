# The clients for Python and TypeScript, against real nodes.
cairn_script_test(python_cluster_test.py TIMEOUT 600)
cairn_script_test(python_package_test.py TIMEOUT 600 TIER long)
cairn_script_test(python_docs_test.py TIMEOUT 600)
cairn_script_test(python_frameworks_test.py TIMEOUT 600 TIER long)
cairn_script_test(python_process_test.py TIMEOUT 600)
cairn_script_test(python_gaps_test.py TIMEOUT 400)
cairn_script_test(python_kafka_test.py TIMEOUT 400)
cairn_script_test(python_where_test.py TIMEOUT 400)
cairn_script_test(python_test.py TIMEOUT 400)
cairn_script_test(python_work_test.py TIMEOUT 400)

function(cairn_typescript_test name)
  cairn_add_test(clients_typescript_${name}_test
    COMMAND node ${CMAKE_CURRENT_SOURCE_DIR}/typescript_${name}_test.mjs LABELS clients TIMEOUT 600 ${ARGN})
endfunction()

foreach(name browser client cluster kafka retired worker)
  cairn_typescript_test(${name})
endforeach()
cairn_typescript_test(package TIER long)
