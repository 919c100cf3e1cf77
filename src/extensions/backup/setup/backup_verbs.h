// Both ends of "read snapshot" and "read blob", with which `hansa backup` uses the backup::Source of a running server.
// The command writes the destination itself, so the server needs no access to it.
//
//   read snapshot
//   read ENTRY        the encoded backup::BlobEntry
//
// The response is any number of "data BYTES\n" lines, each followed by that many bytes, and then "end" or
// "error MESSAGE". The server keeps a snapshot open until the client closes the connection.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/io/task.h"
#include "extensions/backup/source.h"

namespace hansa::admin {

inline constexpr std::string_view read_verb = "read ";
inline constexpr std::string_view snapshot_request = "snapshot";

// Answers on `connection`, which stays open. `request` is the text after the verb.
io::Task<void> answer_read(int connection, std::string request, backup::Source& source);

// Returns the source of the server that runs on `root`. Fails like send_command().
Result<std::unique_ptr<backup::Source>> connect_to_source(const std::string& root);

}  // namespace hansa::admin
