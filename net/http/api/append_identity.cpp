#include "net/http/api/append_identity.hpp"

#include "net/http/query.hpp"
#include "net/service/names.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::net {

namespace {

constexpr std::string_view k_key_name = "Idempotency-Key";
constexpr std::string_view k_retry_conflicts_name = "Cairn-Retry-Conflicts";
constexpr std::string_view k_producer_name = "Cairn-Producer-Id";
constexpr std::string_view k_epoch_name = "Cairn-Producer-Epoch";
constexpr std::string_view k_seq_name = "Cairn-Producer-Seq";

failure twice(std::string_view name) {
  return bad_argument(fmt::format("the header {} is given twice", name));
}

// The content of a quoted string; nullopt if it is malformed. @pre `text` starts with a quote.
std::optional<std::string> unquoted(std::string_view text) {
  std::string out;
  for (std::size_t i = 1; i < text.size(); ++i) {
    if (text[i] == '"') return i + 1 == text.size() ? std::optional(std::move(out)) : std::nullopt;
    if (text[i] == '\\') {
      ++i;
      if (i == text.size() || (text[i] != '"' && text[i] != '\\')) return std::nullopt;
    }
    out += text[i];
  }
  return std::nullopt;
}

}  // namespace

std::optional<problem> parse_idempotency_key(std::string_view value, std::string& key) {
  if (value.starts_with('"')) {
    auto inner = unquoted(value);
    if (!inner) {
      return bad_argument(
          "invalid Idempotency-Key: close the quote, and escape inner quotes and backslashes");
    }
    key = std::move(*inner);
  } else {
    key = value;
  }
  return check_identity_name("header", k_key_name, key);
}

std::optional<problem> identity_fields::take_number(const header_field& field,
                                                    std::optional<std::uint64_t>& out) const {
  if (out) return twice(field.name);
  out = parse_exact_u64(field.value);
  if (!out || *out >= proto::k_sequence_limit) {
    return bad_argument(fmt::format("the header {} is '{}': expected an integer from 0 to {}",
                                    field.name, field.value, proto::k_sequence_limit - 1));
  }
  return std::nullopt;
}

bool identity_fields::take(const header_field& field) {
  std::optional<problem> wrong;
  if (iequals(field.name, k_key_name)) {
    wrong = key_ ? std::optional<problem>(twice(k_key_name))
                 : parse_idempotency_key(field.value, key_.emplace());
  } else if (iequals(field.name, k_retry_conflicts_name)) {
    const bool wanted = iequals(field.value, "true");
    if (!wanted && !iequals(field.value, "false")) {
      wrong = bad_argument(fmt::format("the header {} is '{}': expected true or false",
                                       k_retry_conflicts_name, clean_text(field.value, 80)));
    } else if (std::exchange(retries_conflicts_, wanted).value_or(wanted) != wanted) {
      wrong = twice(k_retry_conflicts_name);
    }
  } else if (iequals(field.name, k_producer_name)) {
    wrong = producer_ ? std::optional(twice(k_producer_name))
                      : check_identity_name("header", k_producer_name, field.value);
    producer_ = field.value;
  } else if (iequals(field.name, k_epoch_name)) {
    wrong = take_number(field, epoch_);
  } else if (iequals(field.name, k_seq_name)) {
    wrong = take_number(field, seq_);
  } else {
    return false;
  }
  if (!wrong_) wrong_ = std::move(wrong);
  return true;
}

std::optional<problem> identity_fields::finish(std::optional<proto::append_identity>& out) {
  if (wrong_) return std::move(wrong_);
  const bool of_producer = producer_ || epoch_ || seq_;
  if (key_ && of_producer) {
    return bad_argument(
        "the headers Idempotency-Key and Cairn-Producer-... exclude each other: an append has one "
        "identity");
  }
  // Without a key, a conflict uses up nothing anyway.
  if (key_)
    out.emplace(proto::identity_of_key(*key_)).retries_conflicts = retries_conflicts_ == true;
  if (!of_producer) return std::nullopt;
  if (!producer_ || !epoch_ || !seq_) {
    return bad_argument(fmt::format("the header {} is missing: a producer must send {}, {} and {}",
                                    !producer_ ? k_producer_name
                                    : !epoch_  ? k_epoch_name
                                               : k_seq_name,
                                    k_producer_name, k_epoch_name, k_seq_name));
  }
  out = proto::identity_of_producer(*producer_, *epoch_, *seq_);
  return std::nullopt;
}

}  // namespace cairn::net
