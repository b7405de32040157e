# Which libraries the unity builds compile together. The compiler spends up to half of a small unit on its
# headers and their templates, so libraries that include the same large headers share a unit. A library that
# is not named here is a unit of its own.
#
# A unit stays within one top-level folder, so that its link test still checks the layers. It must also fit
# into the memory that scripts/lib/memory.sh allows a compiler. The largest come first, because ninja starts
# them in this order, and no core should work alone at the end.

# The replicated state, and the pure code around it.
cairn_unit(state hot wire streams)
cairn_unit(replication hot recorder replica)
cairn_unit(upkeep cold wire streams recorder replica groups cluster)

# CAF.
cairn_unit(control cold actors control_actors)
cairn_unit(node cold gateway node)
cairn_unit(peers cold peer_hub console_link)

# Asio and Beast.
cairn_unit(protocols hot net_http net_trace net net_grpc net_kafka)
cairn_unit(administration cold net_http net_trace net net_grpc net_kafka net_webhook)
cairn_unit(sockets hot asio net_peer)

# simdjson and OpenSSL. The installed client contains the first, which therefore needs no Protobuf.
cairn_unit(text hot net_text net_tls)
cairn_unit(formats hot net_compression net_records net_auth kafka_formats)
cairn_unit(reports cold
  net_records net_auth kafka_formats net_changes net_explain net_outbound net_webhook_core)

cairn_unit(storage hot storage objects)
cairn_unit(archives cold s3 copy backup history_plan first_release_data config_values)

# CLI11 and Boost.JSON.
cairn_unit(commands cold session cli_consumers cli console doctor move command_line)
cairn_unit(input hot session_base cli_base move_rules)
