// Connects the adoption of zot's bucket (extensions/migrate/adoption/adoption.h) to a node.
#pragma once

#include <cstdint>
#include <string>

#include "host/node/node.h"

namespace hansa::server {

// Makes a node on a bucket adopt zot's repositories during its start.
void add_adoption(node::Options& options);

enum class AdoptionWork : std::uint8_t { adopt_changes, remove_originals };
// Returns a message of several lines. Fails with ErrorCode::precondition if something was skipped or kept.
io::Task<Result<std::string>> run_adoption(node::Node& node, AdoptionWork work);

}  // namespace hansa::server
