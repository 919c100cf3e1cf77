// Copies one blob from another site into a repository, and verifies its digest.
//
// Thread safety: call it on any executor. The link must outlive the task.
#pragma once

#include <functional>

#include "extensions/sites/links.h"

namespace hansa::sites {

struct BlobDownload {
  oci::RepositoryName repository;
  oci::Digest digest;
  std::function<Result<void>()> check_wanted;               // Runs before each request. Its error ends the download.
  std::function<catalog::Planner(catalog::Planner)> guard;  // Adds the caller's conditions to the commit of the link.
};

// A broken transfer continues for as long as each attempt brings some bytes. Fails like Link and registry::BlobPlane.
io::Task<Result<void>> download_blob(const Link& from, BlobDownload blob);

}  // namespace hansa::sites
