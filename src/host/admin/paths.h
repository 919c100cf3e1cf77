// The name of the admin socket, and the paths of the admin routes that every server has. docs/reference/openapi.yaml
// describes their requests and answers.
#pragma once

#include <string_view>

namespace hansa::admin {

inline constexpr std::string_view socket_name = "hansa.sock";  // In the node's data directory.

inline constexpr const char* gc_path = "/v2/_hansa/admin/gc";
inline constexpr const char* gc_undo_path = "/v2/_hansa/admin/gc/undo";
inline constexpr const char* scrub_path = "/v2/_hansa/admin/scrub";
inline constexpr const char* read_only_path = "/v2/_hansa/admin/read-only";
inline constexpr const char* routes_path = "/v2/_hansa/admin/routes";
inline constexpr const char* join_url_path = "/v2/_hansa/local/join-url";
inline constexpr const char* record_path = "/v2/_hansa/local/record";
inline constexpr const char* fixed_keys_path = "/v2/_hansa/local/fixed-keys";

}  // namespace hansa::admin
