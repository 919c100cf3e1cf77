// The content of the repositories to export, as collected from a snapshot of the registry.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/io/byte_source.h"
#include "base/oci/digest.h"
#include "base/oci/glob.h"
#include "base/oci/name.h"
#include "base/oci/push_time.h"

namespace hansa::exporter {

struct ListedManifest {
  std::string media_type;
  std::string artifact_type;
  std::uint64_t size = 0;
  oci::PushTime pushed;
  std::map<std::string, oci::PushTime> tags;
};

struct ListedRepository {
  std::map<oci::Digest, ListedManifest> manifests;  // Never empty.
  std::map<oci::Digest, std::uint64_t> sizes;       // Of all blobs and manifests, in bytes.
  std::map<std::string, std::string> annotations;   // For each entry of index.json.
};

using Inventory = std::map<oci::RepositoryName, ListedRepository>;

// Reads a stream of backup::Source::open_snapshot() to its end, and keeps the repositories that match one of the
// patterns, or all if there is none. Fails with ErrorCode::not_found if a pattern matches no repository.
io::Task<Result<Inventory>> read_inventory(io::ByteSource& snapshot, std::vector<oci::Glob> patterns);

// Returns an index.json as zot writes it: one entry for each tag and for each manifest without a tag, in the order of
// the pushes and with their times. It lists only the manifests in `complete`.
std::string format_layout_index(const ListedRepository& repository, const std::set<oci::Digest>& complete);

}  // namespace hansa::exporter
