// How a push mirror tells its target when a client pushed the tag that it copies (ADR 65). The value of the header is
// in milliseconds since the Unix epoch. Retention may use the time only to keep more tags, never to remove one, because
// any client can send the header.
#pragma once

#include <string_view>

namespace hansa::oci {

inline constexpr std::string_view push_time_header = "Hansa-Pushed";

}  // namespace hansa::oci
