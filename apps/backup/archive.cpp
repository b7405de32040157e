#include "apps/backup/archive.hpp"

#include "storage/base/checksum.hpp"
#include "storage/base/topic.hpp"
#include "storage/base/varint.hpp"
#include "storage/files/paths.hpp"

#include <charconv>
#include <fmt/format.h>
#include <future>

namespace cairn::backup {
namespace {

constexpr std::uint64_t k_manifest_version = 1;
constexpr std::uint64_t k_kafka_manifest_version = 2;
constexpr std::uint64_t k_gaps_manifest_version = 3;
constexpr const char* k_manifest_prefix = "backup-";

std::string manifest_name(std::uint64_t number) {
  return fmt::format("{}{:010}", k_manifest_prefix, number);
}

/// Takes the digits after the next dash; 0 if there are none.
std::uint64_t next_number(std::string_view& name, int base = 10) {
  name.remove_prefix(name.find('-') + 1);
  std::uint64_t number = 0;
  std::from_chars(name.data(), name.data() + name.size(), number, base);
  return number;
}

std::optional<std::uint64_t> number_of_manifest(std::string_view name) {
  std::string_view rest = name;
  const std::uint64_t number = next_number(rest);
  return manifest_name(number) == name ? std::optional(number) : std::nullopt;
}

// Seeded, so that a parcel of another cluster or prefix fails the check.
std::uint64_t parcel_checksum(const manifest& of, std::string_view bytes) {
  return checksum64(as_byte_span(bytes),
                    checksum64(as_byte_span(of.cluster_id + '\n' + of.prefix)));
}

error damaged_object(const std::string& name) {
  return {errc::corruption, fmt::format("{} in the target is damaged", name)};
}

error still_there(const std::string& name) {
  return {errc::io_error, fmt::format("{} was removed, but is still in the target", name)};
}

/// The bytes after the object's checksum. The parcels of a damaged manifest are pruned, so one bad
/// read must not count as damage: two must agree.
result<shared_bytes> get_sealed(target& from, const std::string& name) {
  std::optional<shared_bytes> previous;
  for (int reads = 0; reads < 4; ++reads) {
    const auto bytes = from.get(name);
    if (!bytes) return bytes.error();
    varint_reader in(bytes->text());
    const auto checksum = in.fixed<std::uint64_t>();
    if (in.ok() && checksum == checksum64(as_byte_span(in.rest())))
      return bytes->slice(sizeof checksum, in.rest().size());
    if (previous && previous->text() == bytes->text()) {
      // A proxy's error page is the same each time, but does not have the object's size.
      const auto listed = from.list(name);
      if (!listed) return listed.error();
      if (listed->contains(name) && listed->at(name).size_bytes == bytes->size())
        return damaged_object(name);
    }
    previous = *bytes;
  }
  return error{errc::io_error,
               fmt::format("reads of {} return other bytes than it holds", from.describe(name))};
}

}  // namespace

std::string parcel::name() const {
  return fmt::format("{}-{:016}-{:016}-{:016x}", has_streams ? "streams" : "records", begin, end,
                     checksum);
}

std::optional<parcel> parcel::named(std::string_view name, std::uint64_t size_bytes) {
  std::string_view rest = name;
  const parcel found{name.starts_with("streams"), next_number(rest), next_number(rest),
                     next_number(rest, 16), size_bytes};
  return found.name() == name ? std::optional(found) : std::nullopt;
}

std::vector<parcel> manifest::parcels() const {
  std::vector<parcel> all = streams;
  all.insert(all.end(), records.begin(), records.end());
  return all;
}

lost_events lost_events::of(const proto::backup_page& page, bool filtered) {
  // The first writers of the format did not say, and kept no events of streams that they had not
  // listed under the prefix.
  const lost_events lost = page.time_ms != 0
                               ? lost_events{page.next_id, page.time_ms}
                               : lost_events{filtered ? page.end : page.cleaned_to, k_setting_max};
  return lost.position > page.begin ? lost : lost_events{};
}

void lost_events::add_to(proto::backup_page& page) const {
  page.next_id = std::max(page.next_id, position);
  page.time_ms = std::max({page.time_ms, time_ms, unix_ms{1}});
}

std::uint64_t total_bytes(std::span<const parcel> parcels) {
  std::uint64_t bytes = 0;
  for (const parcel& one : parcels)
    bytes += one.size_bytes;
  return bytes;
}

result<std::vector<std::uint64_t>> backup_numbers(target& from) {
  const auto objects = from.list(k_manifest_prefix);
  if (!objects) return objects.error();
  std::vector<std::uint64_t> numbers;
  for (const auto& [name, facts] : *objects) {
    if (const auto number = number_of_manifest(name)) numbers.push_back(*number);
  }
  return numbers;
}

result<manifest> read_manifest(target& from, std::uint64_t number) {
  const auto bytes = get_sealed(from, manifest_name(number));
  if (bytes.code() == errc::not_found)
    return error{errc::not_found,
                 fmt::format("there is no backup {}; see 'cairn backup list'", number)};
  if (!bytes) return bytes.error();
  varint_reader in(bytes->text());
  const std::uint64_t version = in.number();
  if (version < k_manifest_version || version > k_gaps_manifest_version)
    return error{errc::unsupported,
                 fmt::format("backup {} needs a newer version of Cairn", number)};
  manifest m;
  m.has_gaps = version == k_gaps_manifest_version;
  m.has_kafka = version >= k_kafka_manifest_version;
  m.cluster_id = in.text();
  m.prefix = in.text();
  in.numbers(m.number, m.position, m.log_ms, m.taken_ms, m.cleaned_to, m.stream_count,
             m.record_count, m.live_bytes);
  while (!in.empty()) {
    parcel p;
    in.numbers(p.has_streams, p.begin, p.end, p.checksum, p.size_bytes);
    (p.has_streams ? m.streams : m.records).push_back(p);
  }
  const auto is_time = [](unix_ms ms) { return static_cast<std::uint64_t>(ms) <= k_setting_max; };
  if (!in.ok() || m.number != number || !is_time(m.log_ms) || !is_time(m.taken_ms))
    return damaged_object(manifest_name(number));
  return m;
}

result<manifest> newest_manifest(target& from) {
  auto numbers = backup_numbers(from);
  if (!numbers) return numbers.error();
  for (; !numbers->empty(); numbers->pop_back()) {
    if (auto found = read_manifest(from, numbers->back()); found.code() != errc::corruption)
      return found;
  }
  return manifest{};
}

status check_present(const manifest& backup, const storage::object_list& objects) {
  for (const parcel& one : backup.parcels()) {
    const auto found = objects.find(one.name());
    if (found == objects.end() || found->second.size_bytes != one.size_bytes)
      return error{errc::corruption,
                   fmt::format("backup {} is incomplete: {} is missing or has the wrong size",
                               backup.number, one.name())};
  }
  return {};
}

status write_manifest(target& to, const manifest& m) {
  const auto objects = to.list("");
  if (!objects) return objects.error();
  if (auto whole = check_present(m, *objects); !whole) return whole;
  std::string body;
  const std::uint64_t dense_version = m.has_kafka ? k_kafka_manifest_version : k_manifest_version;
  put_numbers(body, m.has_gaps ? k_gaps_manifest_version : dense_version);
  put_text(body, m.cluster_id);
  put_text(body, m.prefix);
  put_numbers(body, m.number, m.position, m.log_ms, m.taken_ms, m.cleaned_to, m.stream_count,
              m.record_count, m.live_bytes);
  for (const parcel& p : m.parcels())
    put_numbers(body, p.has_streams, p.begin, p.end, p.checksum, p.size_bytes);
  std::string bytes;
  put_fixed(bytes, checksum64(as_byte_span(body)));
  return to.put(manifest_name(m.number), bytes + body);
}

result<parcel> write_parcel(target& to, const manifest& of, const proto::backup_page& page,
                            bool has_streams) {
  const std::string bytes = proto::encode_page(page);
  const parcel made{has_streams, page.begin, page.end, parcel_checksum(of, bytes), bytes.size()};
  if (auto stored = to.put(made.name(), bytes); !stored) return stored.error();
  return made;
}

status read_parcels(target& from, const manifest& of, std::span<const parcel> parcels,
                    const page_handler& take) {
  const auto read = [&](std::size_t i) -> result<proto::backup_page> {
    const auto bytes = from.get(parcels[i].name());
    if (!bytes) return bytes.error();
    if (parcel_checksum(of, bytes->text()) != parcels[i].checksum)
      return damaged_object(parcels[i].name());
    return proto::decode_page(*bytes);
  };
  std::future<result<proto::backup_page>> ahead;
  for (std::size_t i = 0; i < parcels.size(); ++i) {
    auto page = i == 0 ? read(0) : ahead.get();
    if (!page) return page.error();
    if (i + 1 < parcels.size()) ahead = std::async(std::launch::async, read, i + 1);
    if (auto taken = take(*page); !taken) return taken;
  }
  return {};
}

result<std::vector<std::uint64_t>> surplus_of(target& in, std::vector<std::uint64_t> numbers,
                                              const keep_rule& keep) {
  constexpr unix_ms k_day_ms = 86'400'000;
  constexpr unix_ms k_pause_days_max =
      62;  // a longer one may be a wrong clock, and counts as a day
  std::map<std::uint64_t, std::uint64_t> firsts;  // by age in days
  std::optional<unix_ms> later_day;
  std::uint64_t age = 0;
  for (auto number = numbers.rbegin(); keep.days > 0 && number != numbers.rend(); ++number) {
    const auto one = read_manifest(in, *number);
    if (one.code() == errc::corruption) continue;
    if (!one) return one.error();
    const unix_ms day = one->taken_ms / k_day_ms;
    const unix_ms pause = std::exchange(later_day, day).value_or(day) - day;
    age += pause < 0 || pause > k_pause_days_max ? 1 : static_cast<std::uint64_t>(pause);
    if (age > keep.days) break;
    firsts[age] = *number;
  }
  numbers.resize(numbers.size() - std::min<std::size_t>(numbers.size(), keep.newest));
  for (const auto& [days, number] : firsts)
    std::erase(numbers, number);
  return numbers;
}

result<prune_summary> prune(target& in, const keep_rule& keep, const page_handler& on_read) {
  const auto all = backup_numbers(in);
  if (!all) return all.error();
  if (all->empty()) return prune_summary{};
  const auto newest = read_manifest(in, all->back());
  if (!newest) return newest.error();
  auto unused = in.list("");
  if (!unused) return unused.error();
  if (auto whole = check_present(*newest, *unused); !whole) return whole.error();
  const auto numbers = surplus_of(in, *all, keep);
  if (!numbers) return numbers.error();
  // A restore leaves out a stream that was being merged, so only earlier backups have its records.
  prune_summary waiting;
  const auto find_merge = [&](const proto::backup_page& page) {
    const auto s = std::ranges::find_if(
        page.streams, [](const auto& one) { return copying::copy_mark::of(one).is_merge(); });
    if (s != page.streams.end()) waiting.merging = first_partition_of(s->name);
    return status();
  };
  if (auto read =
          numbers->empty() ? status() : read_parcels(in, *newest, newest->streams, find_merge);
      !read)
    return read.error();
  if (!waiting.merging.empty()) return waiting;
  for (const std::uint64_t number : *all) {
    if (std::ranges::binary_search(*numbers, number)) continue;
    const auto kept = number == newest->number ? newest : read_manifest(in, number);
    if (kept.code() == errc::corruption) continue;
    if (!kept) return kept.error();
    for (const parcel& one : kept->parcels())
      unused->erase(one.name());
  }
  bool removes_records = false;
  std::erase_if(*unused, [&](const auto& object) {
    const std::string& name = object.first;
    const std::string whole = name.substr(0, name.rfind(storage::k_temporary_suffix));
    const auto found = parcel::named(whole, 0);
    if (!found) return whole == name || !number_of_manifest(whole);
    removes_records |= !found->has_streams;
    return false;
  });
  if (removes_records) {  // they may be the only good copy
    if (auto read = read_parcels(in, *newest, newest->parcels(), on_read); !read)
      return read.error();
  }
  // Manifests first: an interruption must not leave a backup without its parcels.
  for (const std::uint64_t number : *numbers) {
    if (auto removed = in.remove(manifest_name(number)); !removed) return removed.error();
  }
  const auto manifests = backup_numbers(in);
  if (!manifests) return manifests.error();
  if (const auto stayed = std::ranges::find_first_of(*numbers, *manifests);
      stayed != numbers->end())
    return still_there(manifest_name(*stayed));
  prune_summary freed{numbers->size()};
  for (const auto& [name, facts] : *unused) {
    if (auto removed = in.remove(name); !removed) return removed.error();
    freed.bytes += facts.size_bytes;
  }
  const auto left = in.list("");
  if (!left) return left.error();
  for (const auto& [name, facts] : *unused) {
    if (left->contains(name)) return still_there(name);
  }
  return freed;
}

}  // namespace cairn::backup
