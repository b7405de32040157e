#include "net/kafka/errors.hpp"

namespace cairn::net::kafka {
namespace {

error_code produce_code(errc code) {
  switch (code) {
    case errc::outcome_unknown:
      return error_code::timed_out;
    case errc::unavailable:
    case errc::unsupported:
      return error_code::not_leader;
    case errc::overloaded:
      return error_code::not_enough_replicas;
    case errc::sequence_gap:
      return error_code::out_of_order_sequence;
    case errc::sequence_too_old:
      return error_code::duplicate_sequence;
    case errc::producer_fenced:
      return error_code::invalid_producer_epoch;
    case errc::transaction_not_open:
      return error_code::invalid_transaction_state;
    case errc::transaction_unknown:
      return error_code::invalid_producer_mapping;
    case errc::quota_exceeded:
      return error_code::policy_violation;
    case errc::too_large:
      return error_code::message_too_large;
    case errc::not_found:
      return error_code::unknown_topic;
    case errc::invalid_argument:
    case errc::stream_closed:
    case errc::content_type_mismatch:
      return error_code::invalid_record;
    default:
      return error_code::storage_error;
  }
}

error_code change_code(errc code) {
  switch (code) {
    case errc::outcome_unknown:
      return error_code::timed_out;
    case errc::unavailable:
    case errc::unsupported:
      return error_code::not_controller;
    case errc::already_exists:
      return error_code::topic_exists;
    case errc::not_found:
      return error_code::unknown_topic;
    case errc::invalid_argument:
      return error_code::invalid_request;
    case errc::overloaded:
    case errc::too_many_streams:
    case errc::limit_reached:
      return error_code::policy_violation;
    default:
      return error_code::storage_error;
  }
}

}  // namespace

refusal of_produce(const failure& what) {
  return {produce_code(what.code), what.detail};
}

bool is_passing(error_code code) {
  return code == error_code::timed_out || code == error_code::not_leader ||
         code == error_code::not_enough_replicas || code == error_code::storage_error ||
         code == error_code::corrupt_message || code == error_code::unknown_topic;
}

error_code of_read(const failure& what) {
  switch (what.code) {
    case errc::offset_trimmed:
    case errc::offset_not_written:
      return error_code::offset_out_of_range;
    case errc::not_found:
    case errc::stream_deleted:
      return error_code::unknown_topic;
    case errc::corruption:
    case errc::io_error:
      return error_code::storage_error;
    default:
      return error_code::not_leader;
  }
}

refusal of_change(const failure& what) {
  return {change_code(what.code), what.detail};
}

error_code of_group(const failure& what) {
  if (what.code == errc::outcome_unknown) return error_code::timed_out;
  return what.code == errc::overloaded ? error_code::coordinator_loading
                                       : error_code::no_coordinator;
}

}  // namespace cairn::net::kafka
