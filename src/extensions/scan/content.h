// Stores the reports and the databases of the scanner in the internal repository (ADR 37).
//
// Each blob is kept by a small manifest that belongs to one record. The manifest is created and deleted in the same
// commit that makes the record name it or drop it, so neither can exist without the other.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "extensions/scan/ports.h"

namespace hansa::scan {

// Stores `body` and links it to the repository. The link lasts for the grace period of garbage collection. Fails with
// ErrorCode::invalid if the digest does not match.
io::Task<Result<void>> upload_blob(const Ports& ports, oci::RepositoryName repository, oci::Digest digest,
                                   io::ByteSource& body);
// Like upload_blob(), but does nothing if the repository has an intact copy.
io::Task<Result<void>> ensure_blob(const Ports& ports, oci::RepositoryName repository, oci::Digest digest,
                                   std::string_view bytes);
// Returns true if the repository has the blob and its data is not lost.
io::Task<Result<bool>> has_blob(const Ports& ports, oci::RepositoryName repository, oci::Digest digest);

// Stores the body of an image manifest, and commits what `plan` makes of the push.
using ManifestPlanner = std::function<Result<catalog::Plan>(const catalog::Planning&, catalog::ManifestPut)>;
io::Task<Result<void>> commit_manifest(const Ports& ports, oci::RepositoryName repository, std::string body,
                                       ManifestPlanner plan);

struct KeptContent {
  Content content;
  std::string manifest;  // The body of Content::manifest.
};
// Describes a blob for the record at `key`. The result depends on nothing else.
KeptContent keep_for(std::string_view key, const oci::Digest& digest, std::uint64_t size);

// Adds the change of a record to the commit, with a compare of that record. Returns the content that it named before.
using RecordChange = std::function<Result<std::optional<Content>>(const catalog::Planning&, meta::Commit&)>;
// Commits a change after which the record names `kept`, whose blob must have been uploaded.
io::Task<Result<void>> commit_with_content(const Ports& ports, KeptContent kept, RecordChange change);
// Commits a change after which the record names the same content as before.
io::Task<Result<void>> commit_record(const Ports& ports, RecordChange change);

// Makes the commit depend on the leadership. Fails with ErrorCode::denied if it has ended.
Result<void> compare_leadership(const catalog::Planning& planning, const catalog::TaskLeadership& leadership,
                                meta::Commit& commit);
// Adds the deletion of the manifest that keeps `content` to the commit.
Result<void> release_content(const catalog::Planning& planning, const Content& content, meta::Commit& commit);

}  // namespace hansa::scan
