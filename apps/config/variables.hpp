// Mistakes in environment variables. A CAIRN_ variable that nothing reads is no error, because one
// environment may serve several programs and releases.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cairn::apps {

/// One sentence for each variable of this process that is neither one of `cairn` nor in `own`.
/// `only_near`: leaves out those that resemble no known one, since they may be a node's or a
/// script's.
[[nodiscard]] std::vector<std::string> unknown_variables(std::vector<std::string> own,
                                                         bool only_near);

/// Describes what a shell would have removed from `value`, but `docker run --env-file` keeps, such
/// as "has quotes". Empty: nothing.
[[nodiscard]] std::string_view shell_syntax_in(std::string_view value);

/// One sentence for each variable with such syntax, among those of AWS and OpenTelemetry and, if
/// `of_client`, those of `cairn`. It never shows a value, which may be a secret.
[[nodiscard]] std::vector<std::string> variables_with_shell_syntax(bool of_client);

}  // namespace cairn::apps
