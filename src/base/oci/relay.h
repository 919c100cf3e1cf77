// How a registry tells another one why it pushes or deletes a manifest there (ADR 67). The receiver stores the cause in
// its activity log, and its own push mirrors read it. A client can claim any cause, so none grants a right.
#pragma once

#include <string_view>

namespace hansa::oci::relay {

inline constexpr std::string_view header = "Hansa-Relay";

inline constexpr std::string_view copy = "copy";            // The push of a push mirror.
inline constexpr std::string_view client = "client";        // A client made this delete at some site.
inline constexpr std::string_view retention = "retention";  // Retention made this delete at some site.
inline constexpr std::string_view unknown = "unknown";      // The sender gave no cause that this version knows.

// A push mirror sends this header if its rule names the namespace in `privateNamespaces`.
inline constexpr std::string_view private_header = "Hansa-Private";

// Returns one of the causes above, or empty text for a client's own request. `value` is that of the header.
inline std::string_view cause_of(std::string_view value) {
  for (const std::string_view known : {copy, client, retention}) {
    if (value == known) return known;
  }
  return value.empty() ? std::string_view() : unknown;
}

}  // namespace hansa::oci::relay
