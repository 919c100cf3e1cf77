// ClusterPushPull is the simulator's cluster workload. Clients push, retag, pull, mount, delete and list small images,
// indexes and referrers. Each request goes to a random member, even within one upload. Meanwhile members crash and
// restart, disks fail, fill up or corrupt data, the network is partitioned, clocks jump and etcd misbehaves. One member
// may join late, be drained, stay down for a long time, or lose its disk or have it rolled back.
//
// The workload checks the following, mostly after all faults have been healed (see docs/design/promises.md):
// - Tags and manifests are linearizable across all members, including in listings (P3, P8). Responses that are flagged
//   as stale are exempt (P6).
// - Every tagged image can be pulled completely through every member (P1, P2, P4, P7).
// - A push has two replicas when it is acknowledged, and all content has two when a drain finishes (P1, P5).
// - A watermark never covers a blob that its disk lacks (P1, P5).
// - Content confirmed by a HEAD or a push stays available for the grace period (P7).
// - Content cannot be read from a repository to which it was never pushed.
// - Every view equals etcd's records, and every member is ready, has no alarm and recognises its disk.
//
// A request without a response, or with an inconclusive error, counts as one that may have taken effect. Restores of
// etcd and voters that lose data are not injected, because they necessarily lose acknowledged writes; see oracle_run.h.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/checkers/history.h"
#include "sim/ports/disk_tree.h"
#include "sim/sim_cluster.h"
#include "sim/workloads/answer.h"
#include "sim/workloads/image.h"

namespace hansa::sim {

struct ClusterPushPullOptions {
  std::size_t clients = 4;
  std::size_t operations = 14;  // Per client.
  bool crashes = true;
  bool disk_faults = true;
  bool corruption = true;
  bool churn = true;  // Members join late, are lost, rolled back, drained or absent.
  bool partitions = true;
  bool etcd_faults = true;
};

class ClusterPushPull {
 public:
  // REQUIRES: `cluster` is not started, and its GC grace period is at least `grace`.
  ClusterPushPull(World& world, SimCluster& cluster, io::Duration grace, ClusterPushPullOptions options = {});

  // Starts the cluster, runs the workload, heals all faults and runs the checks.
  void run_all();

  const std::vector<std::string>& violations() const { return violations_; }
  std::uint64_t acknowledged() const { return acknowledged_; }  // Pushes.
  std::uint64_t crashes() const { return crashes_; }

 private:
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
                                                     Image image, std::optional<std::string> expected = {});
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
  io::Task<void> add_loose_blob(Client& client, oci::RepositoryName repository, std::string content, bool by_mount);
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

  // Reads the tag and records the result in the histories. Returns the digest if the response was current.
  io::Task<std::optional<oci::Digest>> read_tag(Client& client, std::size_t member, oci::RepositoryName repository,
                                                std::string tag);
  io::Task<bool> read_manifest(Client& client, std::size_t member, oci::RepositoryName repository, oci::Digest digest);
  // Reads all blobs of an image through `member`. If `must_succeed` is set, even a transient error is a violation.
  io::Task<void> read_blobs(Client& client, std::size_t member, oci::RepositoryName repository, oci::Digest digest,
                            bool must_succeed);

  // Checks that acknowledged content has two replicas (P1), unless it could have been collected since `began`.
  // `was_short` means that a data loss had left one replica before the request, which may have been answered from that
  // replica.
  void check_replicas(Client& client, const oci::Digest& digest, io::Duration began, bool was_short = false);
  void record_operation(History& history, Client& client, std::size_t member, Operation::Kind kind, std::string value,
                        io::Duration began, bool known, std::string expected = {});
  static constexpr std::string_view present = "present";  // The register value of an existing manifest or blob.
  History& tag_history(const oci::RepositoryName& repository, const std::string& tag);
  History& manifest_history(const oci::RepositoryName& repository, const oci::Digest& digest);
  auth::Access access(const Client& client) const;
  std::size_t draw_member(Client& client) { return client.random.below(cluster_.size()); }
  oci::RepositoryName draw_repository(Client& client);
  std::string draw_tag(Client& client) const { return tag_name(client.random.below(tag_count_)); }
  static oci::RepositoryName mounts() { return *oci::RepositoryName::parse("team/mounts"); }
  static std::string tag_name(std::uint64_t n) { return "t" + std::to_string(n); }
  void violation(const std::string& what);

  // cluster_faults.cc
  void inject_faults();
  void inject_member_faults();
  io::Duration longest_pause() const;
  void inject_disk_faults();
  void heal_disk(std::size_t member);
  void inject_network_faults();
  void inject_etcd_faults();
  void heal_all();
  void wait_until_drained();
  bool wait_for_recovery();
  // cluster_churn.cc
  enum class Churn : std::uint8_t { none, lost, rolled_back, drained, away, joining };
  void inject_churn();
  void lose_machine(std::size_t member);
  void roll_back_member(std::size_t member);
  void switch_off(std::size_t member);
  bool was_rolled_back(std::size_t member) const;
  bool is_absent(std::size_t member) const {
    return churned_ == member && (churn_ == Churn::away || (churn_ == Churn::joining && !joined_));
  }
  void extend_absence();
  void corrupt_blob(std::size_t member);
  io::Task<void> operate(Client& client);
  io::Task<bool> run_operator_command(Client& client, std::string verb, std::string id);
  bool has_left(const std::string& id);
  bool replace_drained();
  // cluster_checks.cc
  void check_all();
  io::Task<void> check_images(Client& client);
  void check_histories();
  void check_collected();
  void check_health();
  std::optional<catalog::Snapshot> newest_view();
  std::set<oci::Digest> ever_pushed() const;
  bool is_present(catalog::Snapshot& view, const oci::Digest& digest) const;
  void check_replicas_without(std::size_t member);
  void check_watermarks(bool final_check);
  void check_watermarks_in(catalog::Snapshot& view, bool final_check);

  World& world_;
  SimCluster& cluster_;
  const io::Duration grace_;
  const ClusterPushPullOptions options_;
  SimExecutor executor_;  // Shared by all clients.
  SimRandom random_;
  // One random stream per kind of fault, so that disabling one kind does not change the others.
  SimRandom member_random_;
  SimRandom churn_random_;
  SimRandom disk_random_;
  SimRandom network_random_;
  SimRandom etcd_random_;
  SimRandom process_random_;
  SimRandom message_random_;
  SimRandom blob_random_;
  std::deque<Client> clients_;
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
  const Churn churn_;
  std::optional<std::size_t> churned_;  // The affected member, once chosen.
  std::unique_ptr<SimTree> image_;      // A disk snapshot of churned_.
  std::deque<std::string> to_forget_;   // Members that the operator will forget.
  std::string to_drain_;                // The member that the operator will drain.
  std::set<oci::Digest> corrupted_;     // Blobs with a corrupted replica.
  bool joined_ = false;                 // Whether the late member has joined.
  bool working_ = true;                 // Whether clients are still running.
  std::uint64_t losses_ = 0;            // Lost or rolled-back disks.
  io::Duration loss_at_{};              // When the last loss happened.
  std::vector<std::string> violations_;
  std::uint64_t acknowledged_ = 0;
  std::uint64_t crashes_ = 0;
};

}  // namespace hansa::sim
