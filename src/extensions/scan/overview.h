// The overview of the vulnerabilities in all repositories that a caller may read (docs/reference/api.md). It covers
// each container image, with or without a tag.
//
// Thread safety: may be called from any executor. The arguments must outlive the task.
#pragma once

#include <functional>
#include <string>

#include "extensions/scan/ports.h"

namespace hansa::scan {

inline constexpr std::size_t max_listed_images = 200;  // The most dangerous ones. The totals cover all.
inline constexpr std::size_t max_overview_tags = 5;    // For each of those.

using MayRead = std::function<bool(const oci::RepositoryName&)>;  // It is called on a pool thread.
// Returns JSON. It reads a few records for each manifest of those repositories, and no blob.
io::Task<Result<std::string>> describe_registry(const Ports& ports, const MayRead& may_read);

}  // namespace hansa::scan
