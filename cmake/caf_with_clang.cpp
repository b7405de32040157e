// Gives scripts/lint a source that includes the header, which otherwise is only a compiler option.
#include "cmake/caf_with_clang.hpp"
