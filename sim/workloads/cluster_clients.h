// ClusterClients are the clients of the cluster workloads. They push, retag, pull, mount, delete and list small images,
// indexes and referrers. Each request goes to a random member, even within one upload. A derived class injects the
// faults and checks what depends on the kind of storage.
//
// The clients check the following, partly after all faults have been healed (see docs/design/promises.md):
// - Tags and manifests are linearizable across all members, including in listings (P3, P8). Responses that are flagged
//   as stale are exempt (P6).
// - Every tagged image can be pulled completely through every member (P1, P2, P4, P7).
// - Content confirmed by a HEAD or a push stays available for the grace period (P7).
// - If read leases are configured, every member uses one again.
// - Content cannot be read from a repository to which it was never pushed.
//
// A request without a response, or with an inconclusive error, counts as one that may have taken effect.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/checkers/history.h"
#include "sim/sim_members.h"
#include "sim/workloads/answer.h"
#include "sim/workloads/history_client.h"
#include "sim/workloads/image.h"

namespace hansa::sim {

class ClusterClients {
 public:
  virtual ~ClusterClients() = default;

  const std::vector<std::string>& violations() const { return violations_; }
  std::uint64_t acknowledged() const { return acknowledged_; }  // Pushes.
  std::uint64_t crashes() const { return crashes_; }

 protected:
  // `operations` is the number per client. REQUIRES: the members' GC grace period is at least `grace`.
  ClusterClients(World& world, SimMembers& members, io::Duration grace, std::size_t clients, std::size_t operations);

  struct Client {
    Client(std::size_t n, std::uint64_t seed) : number(n), random(seed, "client " + std::to_string(n)) {}
    const std::size_t number;
    SimRandom random;
    std::size_t done = 0;
    std::string label(std::size_t member) const {
      return "client " + std::to_string(number) + " at node-" + std::to_string(member + 1);
    }
  };
  template <class T>
  using Request = std::function<io::Task<Result<T>>(registry::Registry&)>;

  io::Task<void> client_loop(Client& client);
  io::Task<void> push_image(Client& client);
  io::Task<bool> push_blob(Client& client, oci::RepositoryName repository, const std::string& content);
  io::Task<bool> upload(Client& client, oci::RepositoryName repository, const std::string& content);
  // Records the push in the manifest's history. If `expected` is set, the tag must point to that digest, or must not
  // exist if the string is empty.
  io::Task<Answer<registry::ManifestPushed>> put_manifest(Client& client, std::size_t member,
                                                          oci::RepositoryName repository, Image image,
                                                          oci::Reference reference,
                                                          std::optional<std::string> expected = {});
  io::Task<Answer<registry::ManifestPushed>> put_tag(Client& client, oci::RepositoryName repository, std::string tag,
                                                     Image image, std::optional<std::string> expected = {},
                                                     std::optional<std::size_t> through = {});
  io::Task<void> retag(Client& client);
  io::Task<void> pull(Client& client);
  io::Task<void> delete_tag(Client& client);
  io::Task<void> delete_manifest(Client& client);
  io::Task<void> erase(Client& client, oci::RepositoryName repository, oci::Digest digest);

  // cluster_corners.cc
  io::Task<void> push_index(Client& client);
  io::Task<bool> push_part(Client& client, oci::RepositoryName repository, const Image& image);
  io::Task<void> race_conditional_puts(Client& client);
  io::Task<void> put_expecting(Client& client, oci::RepositoryName repository, std::string tag, oci::Digest digest,
                               std::string expected);
  io::Task<void> mount(Client& client);
  io::Task<void> upload_again(Client& client);
  // Checks that the blob is readable in mounts(), unless a grace period has passed since `began` (P7).
  io::Task<void> expect_blob(Client& client, oci::Digest digest, io::Duration began, std::string how);
  io::Task<void> check_repository_isolation(Client& client);
  io::Task<void> retry_final_put(Client& client, oci::RepositoryName repository, std::string session,
                                 oci::Digest digest, std::size_t member, io::Duration began);

  // cluster_blobs.cc
  io::Task<void> loose_blob_operation(Client& client);
  io::Task<void> add_loose_blob(Client& client, std::size_t member, oci::RepositoryName repository, std::string content,
                                bool by_mount);
  // Pushes all loose blobs through one member at once, so that they share requests and transactions.
  io::Task<void> add_loose_blobs_together(Client& client);
  io::Task<void> delete_blob(Client& client, oci::RepositoryName repository, oci::Digest digest);
  io::Task<void> head_loose_blob(Client& client, std::size_t member, oci::RepositoryName repository,
                                 oci::Digest digest);
  io::Task<void> head_all_loose_blobs(Client& client, std::size_t member);
  History& blob_history(const oci::RepositoryName& repository, const oci::Digest& digest);
  static std::vector<oci::RepositoryName> loose_blob_repositories();
  static std::set<oci::Digest> loose_blob_digests();

  // cluster_lists.cc
  io::Task<void> attach(Client& client);
  io::Task<void> read_listings(Client& client);
  // Records the listing as a read of each tag. Returns false if there was no response or a stale one.
  io::Task<bool> list_tags(Client& client, std::size_t member, oci::RepositoryName repository);
  io::Task<std::optional<std::set<oci::Digest>>> list_referrers(Client& client, std::size_t member,
                                                                oci::RepositoryName repository, oci::Digest subject);
  io::Task<void> check_lists(Client& client, std::size_t member, oci::RepositoryName repository);

  // cluster_leases.cc
  io::Task<void> begin_with_leases(Client& client);  // Run it before the faults begin.
  // Like put_tag(), but reads the tag on other members during the write and right after it. With `cut_off`, one of them
  // is first partitioned, if it may have a lease.
  io::Task<Answer<registry::ManifestPushed>> put_watched_tag(Client& client, oci::RepositoryName repository,
                                                             std::string tag, Image image, bool cut_off);
  io::Task<void> watch_tag(Client& client, std::size_t reader, oci::RepositoryName repository, std::string tag,
                           Image image);
  std::size_t draw_other_member(Client& client, std::size_t member);  // Returns `member` if it is the only one.
  void cut_off_reader(Client& client, std::size_t reader);
  io::Task<void> ask_for_lease(Client& client, std::size_t member);
  io::Task<void> check_leases_resume(Client& client);

  // Reads the tag and records the result in the histories. Returns the digest if the response was current.
  io::Task<std::optional<oci::Digest>> read_any_tag(Client& client, const oci::RepositoryName& repository);
  io::Task<std::optional<oci::Digest>> read_tag(Client& client, std::size_t member, oci::RepositoryName repository,
                                                std::string tag);
  io::Task<bool> read_manifest(Client& client, std::size_t member, oci::RepositoryName repository, oci::Digest digest);
  // Reads all blobs of an image through `member`. If `must_succeed` is set, even a transient error is a violation.
  io::Task<void> read_blobs(Client& client, std::size_t member, oci::RepositoryName repository, oci::Digest digest,
                            bool must_succeed);

  // Returns true if a data loss has left fewer copies of the content than a push needs.
  virtual bool lacks_copies(const oci::Digest&) { return false; }
  // Checks that content is durable at the moment of its acknowledgement (P1), unless it could have been collected since
  // `began`. `was_short` is what lacks_copies() said before the request, which the remaining copy may have answered.
  virtual void check_durable(Client& client, const oci::Digest& digest, io::Duration began, bool was_short) = 0;
  void record_operation(History& history, Client& client, std::size_t member, Operation::Kind kind, std::string value,
                        io::Duration began, bool known, std::string expected = {});
  static constexpr std::string_view present = "present";  // The register value of an existing manifest or blob.
  History& tag_history(const oci::RepositoryName& repository, const std::string& tag);
  History& manifest_history(const oci::RepositoryName& repository, const oci::Digest& digest);
  auth::Access access(const Client& client) const;
  std::size_t draw_member(Client& client) { return client.random.below(members_.size()); }
  oci::RepositoryName draw_repository(Client& client);
  std::string draw_tag(Client& client) const { return tag_name(client.random.below(tag_count_)); }
  static oci::RepositoryName mounts() { return *oci::RepositoryName::parse("team/mounts"); }
  static std::string tag_name(std::uint64_t n) { return "t" + std::to_string(n); }
  void violation(const std::string& what);

  // The final checks.
  io::Task<void> check_images(Client& client);
  void check_histories();

  World& world_;
  SimMembers& members_;
  const io::Duration grace_;
  const std::size_t operations_;
  SimExecutor executor_;  // Shared by all clients.
  SimRandom random_;
  SimRandom blob_random_;
  std::deque<Client> clients_;                     // The last one runs the final checks.
  std::vector<oci::RepositoryName> repositories_;  // One or two.
  std::uint64_t tag_count_;                        // Per repository, one to three.
  std::map<std::string, History> tags_;            // By "repository:tag".
  std::map<std::string, History> manifests_;       // By "repository@digest".
  std::map<std::string, History> blobs_;           // Loose blobs, with the same keys.
  std::map<oci::Digest, Image> images_;            // All images ever pushed.
  std::set<oci::Digest> complete_indexes_;         // Indexes whose parts were all acknowledged in time to be kept.
  std::set<oci::Digest> repeated_indexes_;  // Indexes that were pushed again, perhaps after their parts were collected.
  // All referrers ever pushed, by repository and subject.
  std::map<oci::RepositoryName, std::map<oci::Digest, std::set<oci::Digest>>> attached_;
  std::set<std::string> erased_;   // Manifests for which a DELETE was sent, as "repository@digest".
  std::set<std::string> offered_;  // All attempted pushes and mounts, as "repository@digest".
  bool cuts_off_readers_ = false;  // Clients may partition a member, which the derived class must heal.
  std::vector<std::string> violations_;
  std::uint64_t acknowledged_ = 0;
  std::uint64_t crashes_ = 0;
  HistoryClient history_;
};

}  // namespace hansa::sim
