#pragma once
// Subscriptions and their pending rows for people. Errors and names of workers are made harmless
// for terminals, and stay on one line. Pure.

#include "net/client/subscription.hpp"

#include <string>

namespace cairn::cli {

/// `orders/*`, or for a whole topic `orders~`.
[[nodiscard]] std::string prefix_text(const std::string& prefix);

/// The lines of a table, each with its newline.
[[nodiscard]] std::string subscription_heading();
[[nodiscard]] std::string subscription_line(const net::subscription_summary& about);
[[nodiscard]] std::string pending_heading();
[[nodiscard]] std::string pending_line(const net::pending_row& row);

/// One line for each fact and each setting.
[[nodiscard]] std::string subscription_page(const net::subscription_summary& about);

/// "earliest", "latest", "position 812" or a time.
[[nodiscard]] std::string start_text(const net::subscription_settings& settings);

}  // namespace cairn::cli
