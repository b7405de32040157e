// Lets clang compile CAF 0.18.7 as C++23. CMake includes it before every source that uses CAF.
//
// caf/config_value_reader.hpp destroys a unique_ptr<config_value> while that type is incomplete.
// The standard deleter is constexpr since C++23, so clang instantiates it at once, and fails. This
// one is not constexpr, and is instantiated at the end of the unit, where the type is complete.
#pragma once

#include <memory>

namespace caf {
class config_value;
}

template <>
struct std::default_delete<caf::config_value> {
  template <class T>
  void operator()(T* value) const {
    std::default_delete<const T>()(value);
  }
};
