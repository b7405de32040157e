#pragma once
// The changes that one console has asked for, until their answers give the audit log their
// outcomes. Those that are left at the end are logged as unknown. Thread-safe.

#include "net/auth/audit.hpp"
#include "net/service/change_text.hpp"
#include "proto/cairn/v1/inspect.pb.h"

#include <map>
#include <mutex>

namespace cairn::apps {

class console_changes {
public:
  void begin(const net::audit_facts& facts, const v1::InspectRequest& question) {
    const std::lock_guard lock(mutex_);
    open_.erase(question.id());
    if (open_.size() == k_open_max) open_.erase(open_.begin());
    open_.try_emplace(question.id(), facts, net::describe_change(question).text);
  }

  /// `encoded`: any cairn.v1.InspectAnswer to this console.
  void end(byte_span encoded) {
    const std::lock_guard lock(mutex_);
    v1::InspectAnswer answer;
    if (open_.empty() || !answer.ParseFromArray(encoded.data(), static_cast<int>(encoded.size())))
      return;
    const auto found = open_.find(answer.id());
    if (found == open_.end()) return;
    const auto code = static_cast<errc>(answer.code());
    if (code == errc::none) {
      found->second.done();
    } else if (code == errc::unavailable || code == errc::outcome_unknown) {
      found->second.unknown(answer.detail());
    } else {
      found->second.failed(answer.detail());
    }
    open_.erase(found);
  }

private:
  static constexpr std::size_t k_open_max = 64;

  std::mutex mutex_;
  std::map<std::uint64_t, net::audited_change> open_;  // by the id of the question
};

}  // namespace cairn::apps
