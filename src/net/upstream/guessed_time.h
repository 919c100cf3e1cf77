// Guesses when an image was pushed, for a source that does not say. The distribution API has no such time.
#pragma once

#include <functional>
#include <string>

#include "base/io/task.h"
#include "base/oci/manifest.h"
#include "base/oci/push_time.h"

namespace hansa::upstream {

inline constexpr std::size_t max_dated_parts = 32;                // The manifests that one guess examines.
inline constexpr std::size_t max_dated_part_bytes = 1024 * 1024;  // A larger part is not read.

// Returns the bytes of a configuration or of a child of an index.
using ReadPart = std::function<io::Task<Result<std::string>>(oci::Descriptor)>;

// Returns the date of the build as a guess: `created` in the configuration, or else the manifest's annotation, or else
// the date of the first child that has one. The time is 0 if no part that can be read has a date.
io::Task<oci::PushTime> guess_push_time(oci::Manifest image, ReadPart read);

}  // namespace hansa::upstream
