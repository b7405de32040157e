// A part of stream_state that saves and loads its own rows. stream_state::tables() lists them all.
#pragma once

#include "actors/state/rows/state_rows.hpp"

namespace cairn::actors {

/// See the functions of stream_state with the same names.
class state_table {
public:
  virtual ~state_table() = default;

  /// Rows that every checkpoint has, and that restore() needs before the others.
  virtual void put_head(state_rows& /*to*/) const {}
  virtual void mark_all_changed() = 0;
  virtual void take_slice(state_rows& to) = 0;
  /// False: the subkind is not one of this table's. Fails `from` if the body is malformed.
  virtual bool restore(row_subkind subkind, std::uint64_t number, const std::string& body,
                       varint_reader& from) = 0;

protected:
  state_table() = default;
  state_table(const state_table&) = default;
  state_table& operator=(const state_table&) = default;
};

}  // namespace cairn::actors
