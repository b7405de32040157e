#include "proto/command.hpp"

#include "proto/cairn/v1/kafka.pb.h"
#include "proto/cairn/v1/transaction.pb.h"
#include "proto/cluster_version.hpp"
#include "proto/first_release_append.hpp"
#include "proto/further_settings.hpp"
#include "proto/record_codec.hpp"
#include "storage/base/check.hpp"
#include "storage/base/units.hpp"
#include "storage/base/varint.hpp"

#include <algorithm>
#include <tuple>

namespace cairn::proto {
namespace {

constexpr std::uint64_t k_command_tag = 0x1a;  // field 3, length-delimited

constexpr unsigned k_has_more = 1;
constexpr unsigned k_may_create = 2;
constexpr unsigned k_has_expected = 4;
constexpr unsigned k_has_identity = 8;
constexpr unsigned k_has_producer = 16;
constexpr unsigned k_has_durable = 32;
constexpr unsigned k_has_subject = 64;
constexpr unsigned k_forgets_refusal = 128;
constexpr unsigned k_has_acks = 256;
constexpr unsigned k_is_batch = 512;
constexpr unsigned k_continues = 1024;
constexpr unsigned k_spares_groups = 2048;
constexpr unsigned k_has_transaction = 4096;
constexpr unsigned k_names_producer = 8192;
constexpr unsigned k_has_extras = 16384;
constexpr unsigned k_skips = 32768;
constexpr unsigned k_flags_end = 65536;

constexpr unsigned k_expects_stream_id = 1;
constexpr unsigned k_expects_present = 2;
constexpr unsigned k_expects_absent = 4;
constexpr unsigned k_expects_end = k_expects_present | k_expects_absent;
constexpr unsigned k_names_sender = 8;

constexpr std::uint64_t k_append_kind = operation(op::append{}).index();
constexpr std::uint64_t k_restore_kind = operation(op::restore{}).index();
constexpr std::uint64_t k_remove_topic_kind = operation(op::remove_topic{}).index();

bool has_body(std::uint64_t kind) {
  return kind == k_append_kind || kind == k_restore_kind || kind == k_remove_topic_kind;
}

/// On disk, all kinds without a body have these fields. A kind ignores those that it does not use,
/// and they are not always empty.
using arguments = std::tuple<std::string_view, std::uint64_t, settings_change>;

struct command_kind {
  std::size_t number;
  command_traits traits;
  arguments (*arguments_of)(const operation&);
  operation (*operation_of)(const arguments&);
};

/// The argument that holds a field of an operation: the one of the same type.
template <class Op, class Value, class Arguments>
auto& argument_for(Value Op::* /*field*/, Arguments& all) {
  return std::get<Value>(all);
}

template <class Op, auto... Fields>
constexpr command_kind kind_row(command_traits traits) {
  return {operation(Op{}).index(), traits,
          []([[maybe_unused]] const operation& what) {
            arguments given;
            ((argument_for(Fields, given) = std::get<Op>(what).*Fields), ...);
            return given;
          },
          []([[maybe_unused]] const arguments& given) {
            Op what{};
            ((what.*Fields = argument_for(Fields, given)), ...);
            return operation(what);
          }};
}

constexpr std::array k_command_kinds{
    kind_row<op::append>({.has_subject = true}),
    kind_row<op::create, &op::create::settings, &op::create::node_record_bytes>(
        {.has_subject = true}),
    kind_row<op::configure, &op::configure::settings>({.is_upkeep = true}),
    kind_row<op::remove>({.needs_time = false, .is_upkeep = true}),
    kind_row<op::expire, &op::expire::time_ms>({.is_upkeep = true}),
    kind_row<op::trim, &op::trim::before_offset>({.needs_time = false, .is_upkeep = true}),
    kind_row<op::set_cursor, &op::set_cursor::name, &op::set_cursor::offset>(
        {.has_subject = true, .needs_time = false}),
    kind_row<op::remove_cursor, &op::remove_cursor::name>({.needs_time = false}),
    kind_row<op::set_defaults, &op::set_defaults::settings>({.has_subject = true}),
    kind_row<op::set_streams_max, &op::set_streams_max::streams_max>({}),
    kind_row<op::renew>({.is_upkeep = true}),
    kind_row<op::restore>({.version = k_cluster_version_restore, .feature = "restoring a backup"}),
    kind_row<op::consumer, &op::consumer::body>(
        {.has_subject = true,
         .version = k_cluster_version_consumers,
         .feature = "a subscription or a cursor on the log"}),
    kind_row<op::kafka, &op::kafka::body>(
        {.has_subject = true, .version = k_cluster_version_kafka, .feature = "the Kafka port"}),
    kind_row<op::remove_topic>({.needs_time = false,
                                .is_upkeep = true,
                                .version = k_cluster_version_kafka,
                                .feature = "the Kafka port"}),
    kind_row<op::history, &op::history::body>({.is_upkeep = true,
                                               .version = k_cluster_version_settings,
                                               .feature = "a takeover or a discard in the bucket"}),
    kind_row<op::patch_settings, &op::patch_settings::body>(
        {.needs_time = false,
         .is_upkeep = true,
         .version = k_cluster_version_settings,
         .feature = "changing cluster settings"}),
    kind_row<op::compaction, &op::compaction::body>(
        {.is_upkeep = true, .version = k_cluster_version_gaps, .feature = "compaction"}),
    kind_row<op::transaction, &op::transaction::body>(
        {.has_subject = true, .version = k_cluster_version_gaps, .feature = "a transaction"}),
    kind_row<op::quota, &op::quota::body>({.needs_time = false,
                                           .is_upkeep = true,
                                           .version = k_cluster_version_access,
                                           .feature = "a quota"}),
    kind_row<op::access, &op::access::body>({.needs_time = false,
                                             .is_upkeep = true,
                                             .version = k_cluster_version_access,
                                             .feature = "keeping rules and tokens in the cluster"}),
    kind_row<op::jump, &op::jump::body, &op::jump::positions>(
        {.version = k_cluster_version_breaks, .feature = "replacing a cluster"}),
    kind_row<op::merge, &op::merge::body, &op::merge::positions>(
        {.version = k_cluster_version_breaks, .feature = "a merge"}),
};

constexpr bool has_each_kind_in_order() {
  for (std::size_t i = 0; i < k_command_kinds.size(); ++i) {
    if (k_command_kinds[i].number != i) return false;
  }
  return k_command_kinds.size() == std::variant_size_v<operation>;
}
static_assert(has_each_kind_in_order());

std::uint64_t body_hash_of(std::span<const command> parts) {
  if (const auto& who = parts.front().identity; who && who->batch)
    return who->seq << 32U | parts.front().body().count;
  if (std::ranges::any_of(parts, &command::stripped)) return parts.front().body_hash;
  const std::string_view acks = parts.front().acks;
  std::uint64_t hash = acks.empty() ? 0 : checksum64(as_byte_span(acks));
  for (const command& part : parts)
    hash = checksum64(part.body().records, checksum64(as_byte_span(part.stream), hash));
  return hash;
}

/// Older clients parse deletions and trims in backups, and would skip one with an unknown flag. So
/// these have their *extras*, the conditions and the sender, in their unused text argument.
bool has_extras_as_text(const command& c) {
  return c.is<op::remove>() || c.is<op::trim>();
}

std::string encode_extras(const command& c) {
  const conditions& all = c.only_if;
  std::string bytes;
  put_numbers(bytes, (all.stream_id ? k_expects_stream_id : 0) |
                         (all.exists == true ? k_expects_present : 0) |
                         (all.exists == false ? k_expects_absent : 0) |
                         (c.sender.empty() ? 0 : k_names_sender));
  if (all.stream_id) put_numbers(bytes, *all.stream_id);
  if (!c.sender.empty()) put_text(bytes, c.sender);
  return bytes;
}

/// False, and `c` is unchanged: malformed. No name is a valid encoding.
bool take_extras(std::string_view bytes, command& c) {
  varint_reader from(bytes);
  const std::uint64_t bits = from.number();
  const std::uint64_t expects = bits & ~std::uint64_t{k_names_sender};
  conditions all;
  if ((expects & k_expects_stream_id) != 0) all.stream_id = from.number();
  if (expects >= k_expects_present) all.exists = (expects & k_expects_present) != 0;
  const std::string_view sender = bits == expects ? std::string_view() : from.text();
  if (bits == 0 || expects >= k_expects_end || !from.ok() || !from.empty()) return false;
  c.only_if = all;
  c.sender = sender;
  return true;
}

void put_change(std::string& to, const settings_change& change) {
  const auto is_named = [](const auto& value) { return value.has_value(); };
  const bool has_later =
      std::ranges::any_of(std::span(change).subspan(k_first_settings.size()), is_named);
  for (const auto& value :
       std::span(change).first(has_later ? k_frozen_settings : k_first_settings.size()))
    put_numbers(to, value ? *value + 1 : 0);
  if (has_later) to += encode_further(change);
}

/// Takes the rest of the header.
bool take_change(varint_reader& header, settings_change& change) {
  for (std::size_t i = 0; i < k_frozen_settings; ++i) {
    if (i == k_first_settings.size() && header.empty()) break;
    if (const std::uint64_t number = header.number(); number != 0) change[i] = number - 1;
    if (change[i] > k_setting_max) return false;
  }
  return header.empty() || decode_further(header.bytes(header.rest().size()), change);
}

void put_command(std::string& to, const command& c, bool more, std::uint64_t body_hash) {
  const bool producer = c.identity && c.identity->producer;
  const bool has_extras = c.only_if.any() || !c.sender.empty();
  const bool flags_extras = has_extras && !has_extras_as_text(c);
  put_numbers(to, c.what.index(),
              (more ? k_has_more : 0) | (c.may_create ? k_may_create : 0) |
                  (c.expected ? k_has_expected : 0) | (c.identity ? k_has_identity : 0) |
                  (producer ? k_has_producer : 0) | (c.durable ? k_has_durable : 0) |
                  (c.subject != 0 ? k_has_subject : 0) | (c.spares_groups ? k_spares_groups : 0) |
                  (c.forgets_refusal ? k_forgets_refusal : 0) | (c.acks.empty() ? 0 : k_has_acks) |
                  (c.transaction.empty() ? 0 : k_has_transaction) |
                  (c.names_producer ? k_names_producer : 0) | (flags_extras ? k_has_extras : 0) |
                  (producer && c.identity->batch ? k_is_batch : 0) |
                  (producer && c.identity->continues ? k_continues : 0) |
                  (producer && c.identity->skips ? k_skips : 0));
  put_text(to, c.stream);
  if (c.expected) put_numbers(to, c.expected->value());
  if (c.identity) {
    put_fixed(to, c.identity->hash);
    put_fixed(to, body_hash);
    if (producer) put_numbers(to, c.identity->epoch, c.identity->seq);
  }
  if (c.durable) put_durable_write(to, *c.durable);
  if (c.subject != 0) put_fixed(to, c.subject);
  if (!c.acks.empty()) put_text(to, c.acks);
  if (!c.transaction.empty()) put_text(to, c.transaction);
  if (!c.transaction.empty() || c.names_producer) put_fixed(to, c.producer_id);
  if (flags_extras) put_text(to, encode_extras(c));
  if (has_body(c.what.index())) return put_numbers(to, c.body().count, c.body().records.size());
  const auto [text, number, settings] = k_command_kinds[c.what.index()].arguments_of(c.what);
  if (has_extras && !flags_extras) {
    put_text(to, encode_extras(c));
  } else {
    put_text(to, text);
  }
  put_numbers(to, number);
  put_change(to, settings);
}

bool take_command(varint_reader& from, command& c, bool& more) {
  if (from.number() != k_command_tag) return false;
  varint_reader header(from.text());
  std::uint64_t kind = header.number();
  if (kind == k_first_release_kind) kind = k_append_kind;
  const std::uint64_t flags = header.number();
  if (kind >= std::variant_size_v<operation> || flags >= k_flags_end) return false;
  more = (flags & k_has_more) != 0;
  c.may_create = (flags & k_may_create) != 0;
  c.forgets_refusal = (flags & k_forgets_refusal) != 0;
  c.spares_groups = (flags & k_spares_groups) != 0;
  c.stream = header.text();
  if ((flags & k_has_expected) != 0) c.expected = record_offset(header.number());
  if ((flags & k_has_identity) != 0) {
    c.identity = append_identity{header.fixed<hash128>(), (flags & k_has_producer) != 0};
    c.body_hash = header.fixed<std::uint64_t>();
    if (c.identity->producer) header.numbers(c.identity->epoch, c.identity->seq);
    if (std::max(c.identity->epoch, c.identity->seq) >= k_sequence_limit) return false;
  }
  if ((flags & (k_is_batch | k_continues | k_skips)) != 0) {
    if (!c.identity || !c.identity->producer || c.identity->seq >= k_batch_sequence_limit ||
        (flags & (k_is_batch | k_has_more | k_has_durable)) != k_is_batch)
      return false;
    c.identity->batch = true;
    c.identity->continues = (flags & k_continues) != 0;
    c.identity->skips = (flags & k_skips) != 0;
  }
  if ((flags & k_has_durable) != 0) c.durable = take_durable_write(header);
  if ((flags & k_has_subject) != 0) c.subject = header.fixed<std::uint64_t>();
  if ((flags & k_has_acks) != 0) {
    c.acks = header.text();
    if (c.acks.empty() || kind != k_append_kind || c.durable) return false;
  }
  if ((flags & k_has_transaction) != 0) {
    c.transaction = header.text();
    if (c.transaction.empty()) return false;
  }
  c.names_producer = (flags & k_names_producer) != 0;
  if ((flags & (k_has_transaction | k_names_producer)) != 0) {
    c.producer_id = header.fixed<std::int64_t>();
    if (kind != k_append_kind || (flags & (k_is_batch | k_has_acks)) != k_is_batch) return false;
  }
  if ((flags & k_has_extras) != 0 && !take_extras(header.text(), c)) return false;
  if (has_body(kind)) {
    const auto count = static_cast<std::uint32_t>(header.number());
    const byte_span body = as_byte_span(from.bytes(header.number()));
    if (!body.empty() && (count == 0 || count > body.size())) return false;
    c.what = op::append{body, count};
    if (kind == k_restore_kind) c.what = op::restore{body, count};
    if (kind == k_remove_topic_kind) c.what = op::remove_topic{body, count};
  } else {
    arguments given;
    std::get<std::string_view>(given) = header.text();
    std::get<std::uint64_t>(given) = header.number();
    if (!take_change(header, std::get<settings_change>(given))) return false;
    c.what = k_command_kinds[kind].operation_of(given);
    if (has_extras_as_text(c)) take_extras(std::get<std::string_view>(given), c);
    if (const auto* const step = c.as<op::jump>();
        step != nullptr && (step->positions < k_jump_step_min || step->positions > k_jump_step_max))
      return false;
    if (const auto* const call = c.as<op::merge>();
        call != nullptr && (call->positions == 0 || call->positions > call->body.size()))
      return false;
  }
  return from.ok() && header.ok() && header.empty();
}

}  // namespace

settings_change command::settings() const {
  return std::get<settings_change>(k_command_kinds[what.index()].arguments_of(what));
}

const command_traits& command::traits() const {
  return k_command_kinds[what.index()].traits;
}

// Of Kafka's commands, only those that can shorten a retention or end a transaction. The others may
// be large.
bool command::is_upkeep() const {
  if (const auto* const call = as<op::transaction>()) {
    v1::TransactionCommand parsed;
    return parsed.ParseFromString(std::string(call->body)) && !parsed.has_add() &&
           !parsed.has_offsets();
  }
  const auto* const kafka = as<op::kafka>();
  if (kafka == nullptr) return traits().is_upkeep;
  v1::KafkaCommand inner;
  return inner.ParseFromString(std::string(kafka->body)) && inner.has_change_topic();
}

bool command::may_remove() const {
  return is<op::remove>() || is<op::remove_topic>() || is<op::trim>() || is<op::configure>() ||
         is<op::patch_settings>() || is<op::merge>() || (is<op::kafka>() && is_upkeep());
}

void put_durable_write(std::string& to, const durable_write& write) {
  put_numbers(to, write.creates, write.closes, write.forks_at_end);
  put_text(to, write.content_type);
  put_text(to, write.seq);
  put_numbers(to, write.expiry.ttl_s ? *write.expiry.ttl_s + 1 : 0, write.expiry.at_ms,
              write.first_offset, write.fork.source_id);
  if (write.fork.source_id != 0)
    put_numbers(to, write.fork.offset, write.fork.sub_offset, write.fork.generation);
}

durable_write take_durable_write(varint_reader& from) {
  durable_write write;
  from.numbers(write.creates, write.closes, write.forks_at_end);
  write.content_type = from.text();
  write.seq = from.text();
  if (const std::uint64_t ttl = from.number(); ttl != 0) write.expiry.ttl_s = ttl - 1;
  from.numbers(write.expiry.at_ms, write.first_offset, write.fork.source_id);
  if (write.fork.source_id != 0)
    from.numbers(write.fork.offset, write.fork.sub_offset, write.fork.generation);
  if (write.expiry.ttl_s <= k_ttl_s_max && write.expiry.at_ms >= 0 &&
      write.first_offset <= k_setting_max)
    return write;
  from.fail();
  return {};
}

append_identity identity_of_key(std::string_view key) {
  return {checksum128(as_byte_span(key))};
}

append_identity identity_of_producer(std::string_view id, std::uint64_t epoch, std::uint64_t seq) {
  return {checksum128(as_byte_span(id)), true, epoch, seq};
}

append_item encode_write(std::span<const command> parts) {
  constexpr std::size_t k_header_bytes = 88;  // enough for an append, without its stream's name
  std::size_t size = 0;
  for (const command& part : parts)
    size +=
        k_header_bytes + part.stream.size() + part.transaction.size() + part.body().records.size();
  std::string bytes;
  bytes.reserve(size);
  append_item item;
  thread_local std::string header;
  for (const command& part : parts) {
    header.clear();
    put_command(header, part, &part != &parts.back(), part.identity ? body_hash_of(parts) : 0);
    put_numbers(bytes, k_command_tag);
    put_text(bytes, header);
    bytes += as_text(part.body().records);
    item.record_count += part.positions();
  }
  // That of a Kafka group can have 8 MiB, which each thread would keep.
  if (header.capacity() > 64 * k_kib_bytes) std::string().swap(header);
  // Budgets count a payload's size, and many small parts fill only a fifth of what was reserved.
  if (bytes.capacity() > bytes.size() * 3 / 2 + 2 * k_header_bytes) bytes.shrink_to_fit();
  item.payload = shared_bytes::from(std::move(bytes));
  return item;
}

bool next_write(byte_span& rest, std::vector<command>& parts) {
  parts.clear();
  varint_reader from(as_text(rest));
  for (bool more = true; more;) {
    if (parts.size() == k_parts_max || !take_command(from, parts.emplace_back(), more))
      return false;
    if ((more || parts.size() > 1) && (!parts.back().is<op::append>() || parts.back().durable))
      return false;
    if (parts.size() > 1 && !parts.back().acks.empty()) return false;
  }
  rest = as_byte_span(from.rest());
  return true;
}

std::uint64_t largest_record_bytes(byte_span records) {
  std::uint64_t largest = 0;
  batch_reader reader(records);
  for (record_view record; reader.next(record);) {
    std::uint64_t size = record.value.size() + (record.key ? record.key->size() : 0);
    for (const header_view& header : record.headers)
      size += header.name.size() + header.value.size();
    largest = std::max(largest, size);
  }
  return largest;
}

}  // namespace cairn::proto
