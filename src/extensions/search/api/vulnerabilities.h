// The parts of the GraphQL API that concern vulnerabilities: CVEListForImage and CVEDiffListForImages, and the summary
// of a scan. A list is answered only from a complete result, because a client takes an empty one for a clean image.
#pragma once

#include <optional>
#include <string>
#include <variant>

#include "base/io/task.h"
#include "extensions/search/graphql/operation.h"
#include "extensions/search/graphql/output.h"
#include "extensions/search/search.h"

namespace hansa::api::search {

// Returns an ImageVulnerabilitySummary that refers to `scan`.
graphql::Output scan_output(const hansa::search::Scan& scan);

// One side of a difference.
struct ComparedImage {
  std::string repository;
  std::string tag;
  std::string digest;
  std::optional<hansa::search::Platform> platform;  // Set if the manifest was chosen among several.
  hansa::search::Scan scan;
};

struct VulnerabilityList {
  std::string reference;        // As the client has written it. Empty for a difference.
  hansa::search::Scan summary;  // Of the whole image, or of the matching differences.
  hansa::search::Findings findings;
  ComparedImage minuend;  // Only for a difference, like the next one.
  ComparedImage subtrahend;
};

// The error says why an image has no complete result. Other failures are reported like those of a Session, but with
// zot's texts, and with ErrorCode::not_found for a repository that the caller may not read.
using VulnerabilityAnswer = std::variant<VulnerabilityList, graphql::QueryError>;
// The arguments must outlive the task.
io::Task<Result<VulnerabilityAnswer>> list_vulnerabilities(hansa::search::Session& session,
                                                           const graphql::Field& field);
io::Task<Result<VulnerabilityAnswer>> compare_vulnerabilities(hansa::search::Session& session,
                                                              const graphql::Field& field);

// Returns a CVEResultForImage or a CVEDiffResult that refers to `list`.
graphql::Output vulnerabilities_output(const VulnerabilityList& list);

}  // namespace hansa::api::search
