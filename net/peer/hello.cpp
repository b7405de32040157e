#include "net/peer/hello.hpp"

#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"
#include "storage/base/varint.hpp"

#include <algorithm>

namespace cairn::net {

namespace {

constexpr std::string_view k_magic = "CAIRNPR\n";
constexpr std::size_t k_id_bytes_max = 128;
constexpr std::size_t k_address_bytes_max = 300;  // host names have at most 253
constexpr std::size_t k_transport_bytes_max = 512;
constexpr std::size_t k_reason_bytes_max = 400;
static_assert(k_magic.size() == 8);
static_assert(59 + 4 * k_id_bytes_max + k_address_bytes_max + k_transport_bytes_max + 10 <
              k_peer_body_bytes_max);

void put_short_text(std::string& to, std::string_view text) {
  put_fixed(to, static_cast<std::uint16_t>(text.size()));
  to.append(text);
}

std::string frame(peer_frame_type type, std::string_view body) {
  std::string out(k_magic);
  put_fixed(out, k_peer_version);
  put_fixed(out, static_cast<std::uint8_t>(type));
  put_fixed(out, std::uint8_t{0});
  put_fixed(out, static_cast<std::uint32_t>(body.size()));
  out.append(body);
  return out;
}

std::string take_short_text(varint_reader& from, std::size_t most) {
  const std::size_t size = from.fixed<std::uint16_t>();
  if (size > most) from.fail();
  return std::string(from.bytes(size));
}

bool visible(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c <= '~'; });
}

}  // namespace

std::string_view to_string(peer_refusal why) {
  switch (why) {
    case peer_refusal::none:
      return "none";
    case peer_refusal::not_a_peer:
      return "not-a-peer";
    case peer_refusal::version:
      return "version";
    case peer_refusal::bad_hello:
      return "bad-hello";
    case peer_refusal::wrong_cluster:
      return "wrong-cluster";
    case peer_refusal::no_cluster:
      return "no-cluster";
    case peer_refusal::own_id:
      return "own-id";
    case peer_refusal::unexpected_node:
      return "unexpected-node";
    case peer_refusal::data_directory:
      return "data-directory";
    case peer_refusal::crossed:
      return "crossed";
    case peer_refusal::already_linked:
      return "already-linked";
    case peer_refusal::busy:
      return "busy";
    case peer_refusal::policy:
      return "policy";
    case peer_refusal::too_slow:
      return "too-slow";
    case peer_refusal::unreachable:
      return "unreachable";
    case peer_refusal::observer:
      return "observer";
    case peer_refusal::tls:
      return "tls";
    case peer_refusal::copy:
      return "copy";
    case peer_refusal::replaced:
      return "replaced";
    case peer_refusal::removed:
      return "removed";
  }
  return "unknown";
}

bool is_distant(const peer_hello& peer, std::string_view host, std::string_view own_zone,
                std::string_view own_address) {
  if (!peer.zone.empty() || !own_zone.empty()) return peer.zone != own_zone;
  const auto host_of = [](std::string_view address) {
    return address.substr(0, address.rfind(':'));
  };
  const bool is_loopback = host.starts_with("127.") || host == "[::1]" || host == "localhost";
  return !is_loopback && host_of(peer.address) != host_of(own_address);
}

std::string encode_hello(peer_frame_type type, const peer_hello& hello) {
  std::string body;
  put_fixed(body, hello.lane);
  put_fixed(body, hello.incarnation);
  put_fixed(body, hello.session);
  put_fixed(body, hello.capabilities);
  for (const auto* text :
       {&hello.node_id, &hello.data_id, &hello.cluster_id, &hello.address, &hello.transport}) {
    put_short_text(body, *text);
  }
  put_fixed(body, hello.cluster_version_max);
  if (hello.number != 0 || !hello.zone.empty()) {
    put_fixed(body, hello.number);
    put_fixed(body, hello.members_index);
  }
  if (!hello.zone.empty()) put_short_text(body, hello.zone);
  return frame(type, body);
}

std::string encode_refusal(const peer_refusal_note& note) {
  std::string body;
  put_fixed(body, static_cast<std::uint8_t>(note.why));
  put_short_text(body, std::string_view(note.reason).substr(0, k_reason_bytes_max));
  put_short_text(body, note.node_id);
  put_short_text(body, note.cluster_id);
  return frame(peer_frame_type::refusal, body);
}

result<peer_frame_header> decode_header(std::string_view bytes) {
  if (bytes.size() < k_peer_header_bytes || bytes.substr(0, k_magic.size()) != k_magic)
    return invalid("it does not use Cairn's peer protocol");
  varint_reader in(bytes.substr(k_magic.size()));
  peer_frame_header out;
  out.version = in.fixed<std::uint16_t>();
  const auto type = in.fixed<std::uint8_t>();
  const auto zero = in.fixed<std::uint8_t>();
  out.body_bytes = in.fixed<std::uint32_t>();
  if (type < 1 || type > 3 || zero != 0) return invalid("unknown frame type {}", type);
  if (out.body_bytes > k_peer_body_bytes_max)
    return invalid("the hello has {} bytes; the limit is {}", out.body_bytes,
                   k_peer_body_bytes_max);
  out.type = static_cast<peer_frame_type>(type);
  return out;
}

result<peer_hello> decode_hello(std::string_view body) {
  varint_reader in(body);
  peer_hello out;
  out.lane = in.fixed<std::uint8_t>();
  out.incarnation = in.fixed<std::uint64_t>();
  out.session = in.fixed<std::uint64_t>();
  out.capabilities = in.fixed<std::uint32_t>();
  out.node_id = take_short_text(in, k_id_bytes_max);
  out.data_id = take_short_text(in, k_id_bytes_max);
  out.cluster_id = take_short_text(in, k_id_bytes_max);
  out.address = take_short_text(in, k_address_bytes_max);
  out.transport = take_short_text(in, k_transport_bytes_max);
  if (!in.empty()) out.cluster_version_max = in.fixed<std::uint32_t>();
  if (in.rest().size() >= 2 * sizeof(std::uint64_t)) {
    out.number = in.fixed<std::uint64_t>();
    const auto members_index = in.fixed<std::uint64_t>();
    if (out.number != 0) out.members_index = members_index;
    if (!in.empty()) out.zone = take_short_text(in, k_id_bytes_max);
  }
  if (!in.ok()) return invalid("the hello is truncated or has a field that is too long");
  if (out.lane >= k_peer_lane_count) return invalid("unknown lane {}", out.lane);
  if (out.node_id.empty() || !visible(out.node_id)) return invalid("missing or invalid node id");
  if (!visible(out.data_id)) return invalid("invalid data directory id");
  if (!visible(out.cluster_id)) return invalid("invalid cluster id");
  if (!visible(out.address)) return invalid("invalid address");
  if (is_observer(out)) {
    if (out.data_id.empty()) return invalid("missing data directory id of an observer");
    if (!out.cluster_id.empty() || !out.address.empty())
      return invalid("an observer must not have a cluster id or address");
  }
  return out;
}

result<peer_refusal_note> decode_refusal(std::string_view body) {
  varint_reader in(body);
  const auto why = in.fixed<std::uint8_t>();
  auto reason = take_short_text(in, k_reason_bytes_max);
  auto node_id = in.empty() ? "" : take_short_text(in, k_id_bytes_max);
  auto cluster_id = in.empty() ? "" : take_short_text(in, k_id_bytes_max);
  if (!in.ok()) return invalid("truncated refusal");
  if (!visible(node_id) || !visible(cluster_id)) return invalid("invalid id in a refusal");
  // Codes of later versions are unknown here.
  const bool known = why < k_peer_refusals;
  return peer_refusal_note{known ? static_cast<peer_refusal>(why) : peer_refusal::policy,
                           clean_text(reason, k_reason_bytes_max), std::move(node_id),
                           std::move(cluster_id)};
}

}  // namespace cairn::net
