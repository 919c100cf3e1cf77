// ReferenceRegistry is a minimal in-memory model of the OCI distribution specification for sequential requests, without
// failures or garbage collection. It tracks only digests and names. OracleRun compares a cluster's responses with it.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/error.h"
#include "base/oci/name.h"
#include "sim/workloads/image.h"

namespace hansa::sim {

class ReferenceRegistry {
 public:
  using Refusal = std::optional<ErrorCode>;  // nullopt means success.

  struct Put {
    Image image;
    std::vector<std::string> tags = {};
    std::optional<oci::Digest> if_match = {};  // Every tag must point to this digest.
    bool if_none_match = false;                // None of the tags may exist.
  };

  void push_blob(const oci::RepositoryName& repository, const oci::Digest& digest);
  // Returns true if a source repository has the blob. Without `from`, any repository can be the source.
  bool mount(const oci::RepositoryName& repository, const std::optional<oci::RepositoryName>& from,
             const oci::Digest& digest);
  Refusal delete_blob(const oci::RepositoryName& repository, const oci::Digest& digest);
  Refusal put(const oci::RepositoryName& repository, const Put& push);
  // Deletes a tag, or a manifest with all its tags.
  Refusal remove(const oci::RepositoryName& repository, const oci::Reference& reference);

  bool has_blob(const oci::RepositoryName& repository, const oci::Digest& digest) const;
  std::optional<oci::Digest> find(const oci::RepositoryName& repository, const oci::Reference& reference) const;
  std::vector<std::string> repositories() const;
  // Returns nullopt if the repository does not exist.
  std::optional<std::vector<std::string>> tags(const oci::RepositoryName& repository) const;
  std::vector<std::string> referrers(const oci::RepositoryName& repository, const oci::Digest& subject) const;

 private:
  struct Repository {
    std::set<oci::Digest> blobs;
    std::map<oci::Digest, Image> manifests;
    std::map<std::string, oci::Digest> tags;
    bool empty() const { return blobs.empty() && manifests.empty(); }
    Refusal precondition(const Put& push) const;
    bool has_parts(const Image& image) const;
    bool is_referenced(const oci::Digest& digest) const;
  };
  const Repository* find_repository(const oci::RepositoryName& repository) const;  // Null if it never had content.

  std::map<oci::RepositoryName, Repository> repositories_;
};

}  // namespace hansa::sim
