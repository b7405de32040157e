# caf.sh appends this to the CMakeLists.txt of each of CAF's two libraries. Every source of CAF includes the
# same large headers, so they are compiled as two units. The hot unit has what a message passes through. The
# cold unit has the rest, such as configuration, JSON, groups and UDP, and gets CAIRN_COLD_OPTIONS.
cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME library)
set(hot_names
  abstract_actor abstract_channel action actor actor_addr actor_clock actor_companion actor_control_block
  actor_proxy actor_registry behavior binary_deserializer binary_serializer disposable error event_based_actor
  execution_unit forwarding_actor_proxy load_inspector local_actor mailbox_element message monitorable_actor
  node_id proxy_registry ref_counted response_promise resumable save_inspector scheduled_actor
  scoped_execution_unit string_view timestamp type_id_list
  actor_system # instantiates the scheduler
  detail/abstract_worker detail/abstract_worker_hub detail/behavior_impl detail/behavior_stack
  detail/invoke_result_visitor detail/message_data detail/meta_object detail/private_thread
  detail/shared_spinlock detail/thread_safe_actor_clock detail/type_id_list_builder
  policy/downstream_messages policy/work_sharing policy/work_stealing
  io/abstract_broker io/basp/header io/basp/instance io/basp/message_queue io/basp/routing_table
  io/basp/worker io/basp_broker io/broker io/network/manager io/network/multiplexer io/scribe)
# These define file-local names that other sources define too, so each stays a unit of its own.
set(lone_names binary_serializer json_reader io/network/native_socket)

get_target_property(sources ${library} SOURCES)
list(FILTER sources INCLUDE REGEX "\\.cpp$")
set(units ${CMAKE_CURRENT_BINARY_DIR}/hot.cpp ${CMAKE_CURRENT_BINARY_DIR}/cold.cpp)
file(REMOVE ${units})
foreach(source IN LISTS sources)
  string(REGEX REPLACE "^src/|\\.cpp$" "" name ${source})
  cmake_path(ABSOLUTE_PATH source)
  set(kind cold)
  if(name IN_LIST hot_names)
    set(kind hot)
  endif()
  set(unit ${source})
  if(NOT name IN_LIST lone_names)
    set(unit ${CMAKE_CURRENT_BINARY_DIR}/${kind}.cpp)
    file(APPEND ${unit} "#include \"${source}\"\n")
    set_property(SOURCE ${source} PROPERTY HEADER_FILE_ONLY ON)
  endif()
  if(kind STREQUAL "cold")
    set_property(SOURCE ${unit} PROPERTY COMPILE_OPTIONS ${CAIRN_COLD_OPTIONS})
  endif()
endforeach()
# The hot unit comes first, because the linker keeps the first copy of an inline function.
set_property(TARGET ${library} PROPERTY SOURCES ${units} ${sources})
