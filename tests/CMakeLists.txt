add_subdirectory(support)
add_subdirectory(sanitizers)
add_subdirectory(actor)
add_subdirectory(unit)
add_subdirectory(sim)
add_subdirectory(fuzz)
add_subdirectory(e2e)
add_subdirectory(ui)
add_subdirectory(clients)
add_subdirectory(kafka)
add_subdirectory(cluster)
add_subdirectory(copy)
add_subdirectory(manual)

# ctest does not run compose/compose_test.py, package/machines_test.py and package/roots_test.py,
# because they need containers. scripts/test --compose and --package run them.
# Likewise, scripts/test --kubernetes runs kubernetes/kubernetes_test.py.
