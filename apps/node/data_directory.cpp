#include "apps/node/data_directory.hpp"

#include "apps/first_release_data/migration.hpp"
#include "apps/node/directory_copies.hpp"
#include "storage/base/units.hpp"
#include "storage/files/retired_file.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <toml++/toml.h>

namespace cairn::apps {

namespace {

constexpr const char* k_meta_name = "/meta.toml";
constexpr const char* k_ports_name = "/ports.json";
constexpr const char* k_ports_room_name = "/ports.json.next";
constexpr std::uint64_t k_ports_bytes_max = 1024;
constexpr std::int64_t k_meta_format = 3;
/// Without cluster_version and recovering. Programs of version 1 refuse later formats, so this
/// format is written until the cluster version rises.
constexpr std::int64_t k_meta_format_version_1 = 2;

result<std::unique_ptr<storage::file>> open_or_create(storage::env& env, const std::string& path) {
  auto file = env.open(path, storage::open_mode::read_write);
  return file.code() == errc::not_found ? env.open(path, storage::open_mode::create)
                                        : std::move(file);
}

/// Lets a node that starts on a full disk write ports.json.
void keep_room_for_ports(storage::env& env, const std::string& directory) {
  const auto file = open_or_create(env, directory + k_ports_room_name);
  if (!file) return;
  const auto size = (*file)->size_bytes();
  // If this fails, write_ports() needs free space.
  if (size && *size < k_ports_bytes_max) (void)(*file)->allocate(0, k_ports_bytes_max);
}

result<node_identity> parse_meta(const std::string& path, std::string_view text) {
  const auto damaged = [&](std::string_view what) {
    return error{errc::corruption, fmt::format("{}: {}", path, what)};
  };
  toml::table table;
  try {
    table = toml::parse(text);
  } catch (const toml::parse_error& e) {
    return damaged(e.description());
  }
  const auto format = table["format"].value<std::int64_t>();
  if (!format || *format < k_meta_format_version_1 || *format > k_meta_format) {
    return damaged(fmt::format("expected format {} to {}; written by another version?",
                               k_meta_format_version_1, k_meta_format));
  }
  const auto text_at = [&](std::string_view key) {
    return table[key].value<std::string>().value_or(std::string());
  };
  node_identity identity{.node_id = text_at("node_id"),
                         .data_id = text_at("data_id"),
                         .cluster_id = text_at("cluster_id"),
                         .number = 0,
                         .fresh = true};
  const auto number = table["number"].value<std::int64_t>().value_or(0);
  if (identity.node_id.empty()) return damaged("node_id is missing");
  if (identity.data_id.empty()) return damaged("data_id is missing");
  if (number < 0 || (number > 0) == identity.cluster_id.empty()) {
    return damaged("number and cluster_id must be set together");
  }
  identity.number = static_cast<std::uint64_t>(number);
  identity.fresh = table["fresh"].value<bool>().value_or(false);
  if (format == k_meta_format_version_1) return identity;
  identity.cluster_version = table["cluster_version"].value<std::uint32_t>().value_or(0);
  if (identity.cluster_version == 0) return damaged("cluster_version is missing or invalid");
  identity.recovering = table["recovering"].value<bool>().value_or(false);
  identity.recovered_from = text_at("recovered_from");
  if (const toml::array* const replaced = table["replaced_clusters"].as_array()) {
    for (const toml::node& one : *replaced) {
      identity.replaced_clusters.push_back(one.value_or(std::string()));
      if (identity.replaced_clusters.back().empty()) return damaged("replaced_clusters is invalid");
    }
  }
  return identity;
}

/// A directory with a log but without its identity must not get a new one.
result<bool> has_logs(storage::env& env, const std::string& path) {
  auto entries = env.list(path + "/logs");
  if (!entries) {
    if (entries.code() == errc::not_found) return false;
    return entries.error();
  }
  return !entries->empty();
}

std::string random_id(storage::env& env) {
  return fmt::format("{:016x}{:016x}", env.random_u64(), env.random_u64());
}

status write_meta(storage::env& env, const std::string& path, const node_identity& identity) {
  const bool version_1 =
      identity.cluster_version == proto::k_cluster_version_first && !identity.recovering;
  auto text = fmt::format(
      "# The node and cluster that this directory belongs to. Written by cairnd; do not edit.\n"
      "format = {}\nnode_id = \"{}\"\ndata_id = \"{}\"\n",
      version_1 ? k_meta_format_version_1 : k_meta_format, identity.node_id, identity.data_id);
  if (identity.fresh) text += "fresh = true\n";
  if (identity.is_member()) {
    text += fmt::format("cluster_id = \"{}\"\nnumber = {}\n", identity.cluster_id, identity.number);
  }
  if (!version_1) text += fmt::format("cluster_version = {}\n", identity.cluster_version);
  if (identity.recovering) text += "recovering = true\n";
  if (!identity.recovered_from.empty())
    text += fmt::format("recovered_from = \"{}\"\n", identity.recovered_from);
  if (const auto& replaced = identity.replaced_clusters; !replaced.empty())
    text += fmt::format("replaced_clusters = [\"{}\"]\n", fmt::join(replaced, "\", \""));
  return write_meta_file(env, path + k_meta_name, std::move(text));
}

result<node_identity> new_identity(storage::env& env, const std::string& path,
                                   const std::string& node_id) {
  const auto logs = has_logs(env, path);
  if (!logs) return logs.error();
  if (*logs) {
    return error{errc::corruption,
                 fmt::format("{}{} is missing, so the node and cluster of the data in {}/logs are "
                             "unknown; restore the file, or start with an empty directory",
                             path, k_meta_name, path)};
  }
  // A node may have written it while its directory was being emptied.
  if (auto removed = storage::remove_retired_file(env, path); !removed) return removed.error();
  return node_identity{
      .node_id = node_id, .data_id = random_id(env), .cluster_id = {}, .number = 0, .fresh = true};
}

void add_replaced(node_identity& identity) {
  constexpr std::size_t k_replaced_max = 16;
  auto& all = identity.replaced_clusters;
  if (std::ranges::count(all, identity.recovered_from) == 0) all.push_back(identity.recovered_from);
  if (all.size() > k_replaced_max) all.erase(all.begin());
}

}  // namespace

result<data_directory> data_directory::open(storage::env& env, const std::string& path,
                                            const std::string& node_id, first_start how,
                                            std::uint32_t version_max) {
  if (auto made = env.make_directories(path); !made) return made.error();
  auto lock = env.lock_directory(path);
  if (!lock) return lock.error();
  const auto meta = path + k_meta_name;
  const auto text = read_meta_file(env, meta);
  if (!text && text.code() != errc::not_found) return text.error();
  bool on_disk = text.ok();
  auto found = on_disk ? parse_meta(meta, text->text()) : new_identity(env, path, node_id);
  if (!found) return found.error();
  node_identity& identity = *found;
  if (identity.node_id != node_id) {
    return error{errc::invalid_argument,
                 fmt::format("--node-id {}: the data directory {} belongs to node {}", node_id,
                             path, identity.node_id)};
  }
  if (identity.cluster_version > version_max) {
    const bool held = identity.cluster_version <= proto::k_cluster_version_max;
    return error{errc::unsupported,
                 fmt::format("{} has cluster version {}, but this node allows at most version {}. "
                             "A cluster version cannot be lowered: {}",
                             path, identity.cluster_version, version_max,
                             held ? "remove --max-cluster-version" : "run a newer cairnd")};
  }
  if (auto mended = on_disk ? mend_directory(env, path, text->text()) : status(); !mended)
    return mended.error();
  const bool alone = how == first_start::alone && !on_disk;
  if (!identity.is_member() && (how == first_start::bootstrap || alone)) {
    identity.cluster_id = random_id(env);
    identity.number = 1;
    identity.cluster_version = version_max;
    on_disk = false;
  }
  if (!on_disk) {
    if (auto written = write_meta(env, path, identity); !written) return written.error();
  }
  keep_room_for_ports(env, path);
  return data_directory(env, path, std::move(*lock), std::move(identity));
}

result<data_directory> data_directory::open_existing(storage::env& env, const std::string& path) {
  const auto text = read_meta_file(env, path + k_meta_name);
  if (!text) return text.error();
  const auto identity = parse_meta(path + k_meta_name, text->text());
  if (!identity) return identity.error();
  auto data = open(env, path, identity->node_id, first_start::join);
  if (!data) return data;
  const auto old = first_release::needs_migration(env, data->log_path("default"));
  if (!old) return old.error();
  if (!*old) return data;
  return error{errc::unsupported, path +
                                      " was written by the first release: start the node once "
                                      "to migrate it, even if it finds no other member"};
}

status data_directory::bind(const std::string& cluster_id, std::uint64_t number) {
  CAIRN_CHECK(!identity_.is_member(), "the directory already belongs to cluster {}",
              identity_.cluster_id);
  CAIRN_CHECK(number != 0 && !cluster_id.empty(), "number {}, cluster '{}'", number, cluster_id);
  auto bound = identity_;
  bound.cluster_id = cluster_id;
  bound.number = number;
  return update(std::move(bound));
}

status data_directory::raise_version(std::uint32_t version) {
  auto raised = identity_;
  raised.cluster_version = std::max(raised.cluster_version, version);
  return update(std::move(raised));
}

status data_directory::replace_old_cluster() {
  CAIRN_CHECK(!identity_.recovered_from.empty(), "the node has not been recovered");
  auto next = identity_;
  add_replaced(next);
  return update(std::move(next));
}

status data_directory::begin_recovery(bool replaces) {
  auto alone = identity_;
  alone.recovered_from = std::exchange(alone.cluster_id, random_id(*env_));
  if (replaces) add_replaced(alone);
  alone.fresh = false;
  alone.recovering = true;
  return update(std::move(alone));
}

status data_directory::update(node_identity next) {
  if (next == identity_) return {};
  if (auto written = write_meta(*env_, path_, next); !written) return written;
  identity_ = std::move(next);
  return {};
}

data_directory::data_directory(storage::env& env, std::string path,
                               std::unique_ptr<storage::directory_lock> lock,
                               node_identity identity)
    : env_(&env), path_(std::move(path)), lock_(std::move(lock)), identity_(std::move(identity)) {}

status data_directory::log_begun() {
  auto begun = identity_;
  begun.fresh = false;
  begun.recovering = false;
  return update(std::move(begun));
}

status data_directory::write_ports(const listening_ports& ports) const {
  // Addresses contain nothing that JSON would have to escape.
  const auto field = [](const std::string& address) {
    return address.empty() ? std::string("null") : "\"" + address + "\"";
  };
  const auto kafka = ports.kafka.empty() ? "" : "\"kafka\":" + field(ports.kafka) + ",";
  // Very long paths outgrow the reserved room, and then need free space.
  const auto tls = ports.tls.empty() ? "" : "\"tls\":" + ports.tls + ",";
  const auto text =
      fmt::format("{{\"http\":{},\"grpc\":{},{}\"peer\":{},\"pid\":{}}}\n", field(ports.http),
                  field(ports.grpc), kafka + tls, field(ports.peer), ports.process_id);
  CAIRN_CHECK(text.size() - tls.size() <= k_ports_bytes_max, "ports.json would have {} bytes",
              text.size());
  const auto room = path_ + k_ports_room_name;
  auto file = open_or_create(*env_, room);
  if (!file) return file.error();
  const byte_span bytes = as_byte_span(text);
  if (auto written = (*file)->pwrite({&bytes, 1}, 0); !written) return written;
  if (auto cut = (*file)->truncate(bytes.size()); !cut) return cut;
  if (auto renamed = env_->rename(room, path_ + k_ports_name); !renamed) return renamed;
  keep_room_for_ports(*env_, path_);  // scripts may delete ports.json before a restart
  return {};
}

void data_directory::remove_ports() const {
  const auto told = path_ + k_ports_name;
  if (!env_->rename(told, path_ + k_ports_room_name)) (void)env_->remove(told);
}

}  // namespace cairn::apps
