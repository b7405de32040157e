# The browser console in chromium, against real nodes (docs/operate/consoles.md).

# Skipped unless scripts/setup --test has fetched what it needs.
function(cairn_ui_test name command)
  cairn_add_test(ui_${name} LABELS e2e TIMEOUT 400 ${ARGN}
    COMMAND sh -c "test -d node_modules && command -v chromium || exit 77 && ${command}"
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/net/ui)
endfunction()

cairn_ui_test(bundle_test "npm run check")
foreach(name cluster_test stream_test)
  cairn_ui_test(${name} "exec node ../../tests/ui/${name}.mjs" COST 30)
endforeach()
foreach(name access_test consumers_test folder_test kafka_test members_test search_test token_test)
  cairn_ui_test(${name} "exec node ../../tests/ui/${name}.mjs" TIER ci COST 30)
endforeach()
foreach(name proxy_console_test proxy_streams_test)
  cairn_ui_test(${name} "exec node ../../tests/ui/${name}.mjs" TIER long COST 90)
endforeach()
