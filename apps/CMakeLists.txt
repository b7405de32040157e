# Peer links, used by nodes and by the console.
cairn_library(peer_hub KIND cold
  SRCS peer/peer_hub.cpp
  DEPS cairn::actors cairn::net_auth cairn::net_changes cairn::net_peer prometheus-cpp::core)

# Passes the requests of clients to the actors.
cairn_library(gateway
  SRCS gateway/actor_port.cpp gateway/actor_port_groups.cpp gateway/actor_port_reads.cpp
    gateway/port_consumers.cpp
  COLD gateway/actor_backend.cpp gateway/actor_port_cluster.cpp gateway/used_key.cpp
  DEPS cairn::actors cairn::config_values cairn::net
  PCH <caf/actor_companion.hpp> <caf/send.hpp> <fmt/format.h> <functional> <map> <string> <vector>)

cairn_library(config_values KIND cold
  SRCS config/config_values.cpp config/variables.cpp
  DEPS cairn::net_text cairn::proto)

# The rest of cairnd except main(), as a library so that tests can link it.
cairn_library(node KIND cold
  SRCS
    cairnd/accept_loss_command.cpp
    cairnd/anchored_env.cpp
    cairnd/applied_access.cpp
    cairnd/client_ports.cpp
    cairnd/copy_check.cpp
    cairnd/departure.cpp
    cairnd/dev_node.cpp
    cairnd/end_signal.cpp
    cairnd/file_shares.cpp
    cairnd/first_release_start.cpp
    cairnd/memory_shares.cpp
    cairnd/node.cpp
    cairnd/node_guard.cpp
    cairnd/node_hub.cpp
    cairnd/node_parts.cpp
    cairnd/node_lifecycle.cpp
    cairnd/node_security.cpp
    cairnd/other_clusters.cpp
    cairnd/node_webhooks.cpp
    cairnd/recover_command.cpp
    cairnd/retirement_keeper.cpp
    cairnd/service_manager.cpp
    cairnd/stopped_node.cpp
    cairnd/voter_survey.cpp
    config/node_config.cpp
    config/node_options.cpp
    logging/last_words.cpp
    logging/log_format.cpp
    logging/log_level_hook.cpp
    logging/node_log.cpp
    metrics/cursor_metrics.cpp
    metrics/first_release_metrics.cpp
    metrics/group_metrics.cpp
    metrics/transaction_metrics.cpp
    metrics/log_metrics.cpp
    metrics/metric_families.cpp
    metrics/node_log_metrics.cpp
    metrics/node_metrics.cpp
    metrics/node_sampler.cpp
    metrics/process_facts.cpp
    metrics/process_metrics.cpp
    metrics/doomed_jobs.cpp
    metrics/subscription_creators.cpp
    metrics/subscription_watch.cpp
    node/data_directory.cpp
    node/directory_copies.cpp
    node/inspect_hooks.cpp
    node/node_actors.cpp
    node/node_repair.cpp
    node/recorder_dumps.cpp
    cairnd/backup_schedule.cpp
  DEPS cairn::actors cairn::control_actors cairn::net cairn::net_webhook cairn::gateway
    cairn::backup cairn::first_release_data cairn::peer_hub CLI11::CLI11
    tomlplusplus::tomlplusplus spdlog::spdlog
    prometheus-cpp::core
  DEFINES CAIRN_VERSION="${PROJECT_VERSION}"
  PCH <caf/actor_companion.hpp> <caf/event_based_actor.hpp> <caf/response_promise.hpp>
      <caf/scoped_actor.hpp> <caf/send.hpp> <caf/stateful_actor.hpp> <fmt/format.h>
      <functional> <map> <string> <unordered_map> <vector>)

# A cache of large freed blocks, for cairnd's operator new.
cairn_library(large_blocks
  SRCS cairnd/large_block_cache.cpp
  DEPS cairn::base)

cairn_executable(cairnd
  SRCS cairnd/main.cpp
  DEPS cairn::net cairn::net_records cairn::gateway cairn::actors cairn::replica cairn::streams cairn::storage
    cairn::raft cairn::wire cairn::proto cairn::net_grpc cairn::net_kafka cairn::large_blocks
    cairn::net_http cairn::net_auth cairn::net_tls cairn::net_text cairn::net_peer cairn::kafka_formats
    cairn::asio cairn::recorder cairn::proto_generated cairn::base CAF::io CAF::core
    cairn::node)
if(NOT CAIRN_SANITIZE)  # a sanitizer has to see every block that is freed
  target_sources(cairnd PRIVATE cairnd/operator_new.cpp)
endif()

add_subdirectory(copy)
add_subdirectory(backup)
add_subdirectory(first_release_data)
add_subdirectory(sim)
add_subdirectory(session)
add_subdirectory(cairn)
add_subdirectory(console)
add_subdirectory(doctor)
add_subdirectory(move)
