// Tells from the bytes of a blob what it is, because its media type is only the pusher's claim. The functions accept
// any input, and err towards the stricter answer.
//
// Thread safety: the functions are pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace hansa::policy {

// These read JSON as leniently as Go's library does, which ignores the case of keys and accepts broken text.
bool looks_like_manifest(std::string_view content);
bool describes_root_file_system(std::string_view config);

// These take the start of a blob, which must have at least 2 KiB unless it is the whole.
bool may_start_json_object(std::string_view start);
bool is_runnable_layer(std::string_view start);  // An archive, compressed data, a file system or WebAssembly.
bool is_document(std::string_view start);        // Text, or a COSE signature.

// Returns the paths of the entries of a tar archive, which may be compressed, as far as `start` has them.
std::vector<std::string> archive_paths(std::string_view start);
bool is_system_path(std::string_view path);  // Such as etc/passwd or ./usr/bin.

}  // namespace hansa::policy
