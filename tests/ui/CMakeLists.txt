# The browser console in chromium, against real nodes (docs/ui.md).

# Skipped unless scripts/setup --test has fetched what it needs.
function(cairn_ui_test name command)
  add_test(NAME ui_${name} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/net/ui
    COMMAND sh -c "test -d node_modules && command -v chromium || exit 77 && ${command}")
  set_tests_properties(ui_${name} PROPERTIES LABELS e2e TIMEOUT 400 SKIP_RETURN_CODE 77
    ENVIRONMENT "CAIRN_BIN_DIR=${PROJECT_BINARY_DIR}/bin;CAIRN_E2E_DIR=${PROJECT_BINARY_DIR}/e2e")
endfunction()

cairn_ui_test(bundle_test "npm run check")
foreach(name cluster_test consumers_test kafka_test members_test proxy_console_test proxy_streams_test
    stream_test token_test)
  cairn_ui_test(${name} "exec node ../../tests/ui/${name}.mjs")
endforeach()
