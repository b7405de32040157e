#include "apps/cairn/room_check.hpp"

#include "apps/cairn/without_session.hpp"
#include "apps/session/json_fields.hpp"
#include "net/explain/human.hpp"
#include "proto/saved_consumers.hpp"

#include <fmt/format.h>
#include <thread>

namespace cairn::cli {
namespace {

/// False if that is unknown.
bool member_stands_by(net::log_client& client, const std::string& node) {
  const auto body = client.get("/v1/cluster");
  for (auto& one : objects_in(net::answer_object(body ? *body : "{}"), "members")) {
    if (text_in(one, "id") == node) return one["standby"] == true;
  }
  return false;
}

/// Nodes before release 0.15.0 tell only an upper bound, and only with the permission 'observe'.
v1::RoomForCopies room_of_older_node(net::log_client& client) {
  v1::RoomForCopies room;
  room.set_cap_bytes(cluster_setting_of(client, "retention_bytes").value_or(0));
  if (room.cap_bytes() == 0) return room;
  const auto body = client.log_totals();
  if (const auto live = net::number_of(net::answer_object(body ? *body : "{}"), "live_bytes"))
    room.set_counted_bytes(*live);
  return room;
}

}  // namespace

void room_check::guard_undo(backup::restore_options& options, bool force) {
  options.check_room = [this, force](backup::copy_size& size) {
    status fits = connect();
    watches_cap_ = !force && room_.cap_bytes() != 0;
    if (fits) fits = check_cap_first(size);
    if (fits && !force) fits = check_disks(size);
    return fits ? warn_of_quotas(size) : fits;
  };
  options.recheck_room = [this](const backup::copy_size& size) { return check_cap_again(size); };
}

void room_check::guard_restore(backup::restore_options& options,
                               const backup::cluster_access& cluster, bool force) {
  if (force) return;
  options.check_room = [this, &cluster](backup::copy_size& size) -> status {
    restored_ = size.streams();
    const auto looked = endangers_others(cluster, restored_);
    return looked ? check_cap_first(size) : looked.error();
  };
  options.recheck_room = [this, &cluster](const backup::copy_size& size) {
    const auto looked = endangers_others(cluster, restored_);
    return looked ? check_cap_again(size) : looked.error();
  };
}

// Writers may start during a copy. A list of many streams is slow, so it gets a tenth of the time.
result<bool> room_check::endangers_others(const backup::cluster_access& cluster,
                                          const backup::name_set& own) {
  if (auto connected = client_ ? status() : connect(); !connected) return connected.error();
  const auto begun = std::chrono::steady_clock::now();
  if (watches_cap_ || room_.cap_bytes() == 0 || begun < next_list_) return watches_cap_;
  const status listed = cluster.list_streams("", [&](const proto::backup_page& page) {
    watches_cap_ = std::ranges::any_of(page.streams, [&own](const proto::saved_stream& s) {
      return s.bounds.lowest < s.bounds.next && !own.contains(s.name);
    });
    return watches_cap_ ? status(error{errc::already_exists, {}}) : status();  // ends the list
  });
  if (!watches_cap_ && !listed) return listed.error();
  next_list_ = begun + 10 * (std::chrono::steady_clock::now() - begun);
  return watches_cap_;
}

status room_check::connect() {
  client_ = open_client(global_);
  if (!client_) return error{errc::invalid_argument, "nothing was restored"};
  const auto now = look();
  return now ? status() : now.error();
}

// This route needs no permission beyond those of a restore.
result<v1::RoomForCopies> room_check::look() {
  const auto body = client_->get(fmt::format("/v1/backup/removed?from={}", k_setting_max));
  if (body.code() == errc::not_found || body.code() == errc::unsupported)
    return room_ = room_of_older_node(*client_);
  const auto page = body ? proto::decode_page({nullptr, as_byte_span(*body)}) : body.error();
  const auto told = page ? proto::attached<v1::SavedRemovals>(*page) : page.error();
  if (!told) return told.error();
  return room_ = told->has_room() ? told->room() : room_of_older_node(*client_);
}

// The node counts recent writes at once, but needs a moment to see what has been removed.
result<std::uint64_t> room_check::free_under_cap(std::uint64_t wanted_bytes) {
  const auto give_up_at = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  for (std::optional<std::uint64_t> asked_at; !interrupted();) {
    const auto now = look();
    if (!now) return now.error();
    if (now->cap_bytes() == 0) return UINT64_MAX;
    if (!asked_at) asked_at = now->next_position();
    const std::uint64_t free = now->cap_bytes() - std::min(now->cap_bytes(), now->counted_bytes());
    const bool is_late = std::chrono::steady_clock::now() > give_up_at;
    if (now->has_counted_bytes() &&
        (free >= wanted_bytes || now->measured_to() >= *asked_at || is_late))
      return free;
    if (is_late)
      return error{errc::unavailable,
                   "the node has not measured what is free under the cluster's retention_bytes. "
                   "Run 'cairn doctor' and try again, or add --force"};
    const std::chrono::milliseconds pause(100);
    std::this_thread::sleep_for(pause);  // tidy-ok: a blocking call on its caller's thread
  }
  return error{errc::unavailable, "interrupted"};
}

// An upper bound will do if writers can hardly use up what it leaves.
status room_check::check_cap_first(backup::copy_size& size) {
  if (!watches_cap_ || size.capped_bytes() == 0) return {};
  const auto free = free_under_cap(2 * size.capped_bytes());
  if (!free) return free.error();
  if (auto known = *free < 2 * size.capped_bytes() ? size.measure() : status(); !known)
    return known;
  return check_cap(size.capped_bytes(), "nothing was restored: the copy");
}

status room_check::check_cap_again(const backup::copy_size& size) {
  return check_cap(size.capped_bytes(), "the rest of the copy");
}

status room_check::check_cap(std::uint64_t bytes, std::string_view what) {
  if (!watches_cap_ || bytes == 0) return {};
  const auto free = free_under_cap(bytes);
  if (!free) return free.error();
  if (bytes <= *free) return {};
  const std::uint64_t needed_mib = (room_.counted_bytes() + bytes) / 10 * 11 / k_mib_bytes + 1;
  return error{
      errc::limit_reached,
      fmt::format("{} takes {}, but only {} is free under the cluster's retention_bytes "
                  "({}). It would push out the oldest records of any stream.\n  Make room, or "
                  "run 'cairn settings set retention_bytes {}MiB'. To go on anyway, add --force.",
                  what, bytes_text(bytes), bytes_text(*free), bytes_text(room_.cap_bytes()),
                  needed_mib)};
}

// A full disk refuses appends, and makes other removals final.
status room_check::check_disks(backup::copy_size& size) {
  constexpr std::uint64_t k_usual_reserve_bytes = std::uint64_t{256} << 20U;
  const auto body = client_->get("/v1/node?cluster=true");
  if (!body) warn_("cannot check the free disk space: " + body.error().detail);
  for (const auto& node : objects_in(net::answer_object(body ? *body : "{}"), "nodes")) {
    const std::uint64_t disk_bytes = net::number_of(node, "disk_bytes").value_or(0);
    std::uint64_t room = net::number_of(node, "disk_free_bytes").value_or(0);
    room -= std::min({room, disk_bytes / 6, k_usual_reserve_bytes});
    const std::string name = text_in(node, "node");
    if (disk_bytes == 0 || room >= size.disk_bytes() || member_stands_by(*client_, name)) continue;
    if (auto known = size.measure(); !known) return known;
    if (room >= size.disk_bytes()) continue;
    if (room_.awaits_uploads()) {
      warn_(fmt::format(
          "the copy takes {}, but {} has room for {}, so the undo will wait for uploads. While a "
          "disk is full, appends may be refused, and other removals become final",
          bytes_text(size.disk_bytes()), name, bytes_text(room)));
      return {};
    }
    return error{errc::disk_full,
                 fmt::format("nothing was restored: the copy takes {}, but {} has room for {}. A "
                             "full disk refuses appends.\n  Make room. Or save the records with "
                             "'cairn backup DIR' on another disk. To go on anyway, add --force.",
                             bytes_text(size.disk_bytes()), name, bytes_text(room))};
  }
  return {};
}

status room_check::warn_of_quotas(backup::copy_size& size) {
  const auto body = client_->get("/v1/quotas");
  if (!body && body.code() != errc::not_found)
    warn_("cannot check the quotas: " + body.error().detail);
  for (const auto& one : objects_in(net::answer_object(body ? *body : "{}"), "quotas")) {
    const std::string prefix = net::text_of(one, "prefix");
    const std::uint64_t bytes_max = net::number_of(one, "bytes_max").value_or(0);
    const std::uint64_t used = net::number_of(one, "bytes").value_or(0);
    const auto exceeds = [&] {
      const std::uint64_t added = size.bytes_under(prefix);
      return added > 0 && used + added >= bytes_max;
    };
    if (auto known = exceeds() ? size.measure() : status(); !known) return known;
    if (!exceeds()) continue;
    warn_(fmt::format(
        "the copy exceeds the quota of the prefix '{}' ({} of {}), so appends to it will be "
        "refused; see 'cairn quotas'",
        prefix, bytes_text(used + size.bytes_under(prefix)), bytes_text(bytes_max)));
  }
  return {};
}

}  // namespace cairn::cli
