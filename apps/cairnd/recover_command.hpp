#pragma once
// `cairnd recover`: continues with one node after a majority is lost
// (docs/runbooks/majority_lost.md).

namespace cairn::apps {

/// `argv[0]` is the word "recover". Prints its report and errors, and returns the exit code.
[[nodiscard]] int run_recover(int argc, char** argv);

}  // namespace cairn::apps
