// Decodes the download statistics in zot's RepoMeta records, which are Protocol Buffers messages (package meta_v1).
#pragma once

#include <string_view>

#include "base/result.h"
#include "catalog/records/member_records.h"

namespace hansa::importer::zot {

// The bbolt bucket, the Redis hash and the DynamoDB attribute that hold these records, keyed by repository name.
inline constexpr std::string_view repo_meta_table = "RepoMeta";

// Returns the counts of the manifests that were downloaded at least once. zot counts by digest only, so each tag gets
// the count of its manifest. `measured_ms` stays 0. Fails with ErrorCode::corrupt if the message is malformed.
Result<catalog::PullCounts> decode_download_counts(std::string_view message);

}  // namespace hansa::importer::zot
