// The cluster settings that an admin has set. A part of stream_state.
#pragma once

#include "actors/state/rows/room_use.hpp"
#include "actors/state/rows/state_table.hpp"
#include "storage/base/append.hpp"
#include "storage/base/cluster_settings.hpp"

namespace cairn::actors {

/// Invariant: check_setting() accepts every value. Pure. Owner: one thread at a time.
class settings_table final : public state_table {
public:
  [[nodiscard]] const set_values& values() const { return values_; }

  /// `body` is a v1::SettingsPatch. Changes nothing if it fails.
  [[nodiscard]] append_outcome apply(std::string_view body);
  [[nodiscard]] room_use use_of(std::string_view body) const;

  void mark_all_changed() override { changed_ = values_ != set_values{}; }
  void take_slice(state_rows& to) override;
  bool restore(row_subkind subkind, std::uint64_t number, const std::string& body,
               varint_reader& from) override;

private:
  set_values values_{};
  bool changed_ = false;
};

}  // namespace cairn::actors
