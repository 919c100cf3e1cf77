// PushPull is the simulator's single-node workload. Clients push, retag, mount, pull and delete images while garbage
// collection runs and the node crashes. A model tracks what each client was promised (see docs/design/promises.md):
// - Acknowledged content is complete after any crash (P1, P2).
// - Bodies and ranges match their digest, even if the file is corrupt (P4).
// - Garbage collection removes nothing that is needed, and eventually everything else (P7).
// - Deletes are final (P8).
//
// A request that a crash interrupts took effect once or not at all, and the model allows both.
//
// The main operations are in push_pull.cc and the less common ones in push_pull_corners.cc. Fault injection and the
// final checks are in push_pull_faults.cc.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/sim_node.h"
#include "sim/workloads/history_client.h"
#include "sim/workloads/image.h"

namespace hansa::sim {

struct PushPullOptions {
  std::size_t clients = 3;
  std::size_t operations = 25;                   // Per client.
  io::Duration grace = std::chrono::seconds(4);  // The node's GC grace period.
  bool crashes = true;
  bool disk_faults = true;
  bool corruption = true;
};

class PushPull {
 public:
  PushPull(World& world, SimNode& node, PushPullOptions options);

  // Runs the workload, heals all faults, waits for garbage collection to finish and runs the checks.
  void run_all();

  const std::vector<std::string>& violations() const { return violations_; }
  std::uint64_t acknowledged() const { return acknowledged_; }
  std::uint64_t crashes() const { return crashes_; }

 private:
  // The values that a tag may have. nullopt means that the tag may be absent.
  using PossibleValues = std::set<std::optional<oci::Digest>>;
  // An upload that has received data but was not finished.
  struct Unfinished {
    std::string session;
    std::string content;
    std::uint64_t power_cuts = 0;  // The count before its data was sent.
  };
  struct Client {
    Client(std::size_t n, oci::RepositoryName name, std::uint64_t seed)
        : number(n), repository(std::move(name)), random(seed, repository.text()) {}
    std::size_t number;
    oci::RepositoryName repository;
    std::map<std::string, PossibleValues> tags;
    std::map<oci::Digest, Image> images;  // All images ever pushed.
    std::set<oci::Digest> erased;         // Manifests that were deleted and not pushed again.
    std::vector<Unfinished> unfinished;
    std::size_t tag_groups = 0;
    std::size_t done = 0;
    SimRandom random;
  };
  // A stored blob with one flipped bit at offset `at`.
  struct CorruptedBlob {
    Client* client = nullptr;
    oci::Digest digest;
    std::string content;
    std::uint64_t at = 0;
  };

  io::Task<void> client_loop(Client& client);
  io::Task<bool> push_blobs(Client& client, const Image& image);
  io::Task<void> push_tagged(Client& client, Image image, io::Duration began);
  io::Task<void> push_image(Client& client);
  io::Task<bool> push_parts(Client& client, std::vector<Image>& parts);
  io::Task<void> push_index(Client& client);
  io::Task<bool> push_blob(Client& client, oci::Digest digest, const std::string& content);
  io::Task<bool> upload(Client& client, oci::Digest digest, const std::string& content);
  io::Task<bool> put_by_digest(Client& client, const Image& image, std::vector<oci::Tag> tags);
  io::Task<void> delete_tag(Client& client);
  io::Task<void> delete_manifest(Client& client);
  io::Task<bool> delete_image(Client& client, oci::Digest digest);
  io::Task<void> pull(Client& client, std::string tag);
  io::Task<void> check_image(Client& client, Image image);
  io::Task<void> mount(Client& client);
  io::Task<void> delete_blob(Client& client);

  // push_pull_corners.cc
  io::Task<void> leave_upload(Client& client);
  io::Task<void> resume_upload(Client& client);
  io::Task<void> retry_final_put(Client& client, std::string session, oci::Digest digest, io::Duration began);
  io::Task<void> push_many_tags(Client& client);
  io::Task<void> pull_many_tags(Client& client, std::uint64_t tag_group);
  io::Task<void> race(Client& client);
  io::Task<void> put_racing(Client& client, const Image& image, bool* done);
  io::Task<void> delete_racing(Client& client, oci::Digest digest, bool manifest, const bool* pushed, bool* done);
  io::Task<void> delete_unneeded(Client& client, const Image& image);
  io::Task<void> check_corrupted_blob(const CorruptedBlob& corrupted);

  // push_pull_faults.cc
  io::Task<void> check_all();
  void inject_faults();
  void run_until_crash(io::TaskScope& scope);
  bool restart_and_check();
  std::optional<CorruptedBlob> corrupt_blob();
  std::set<std::string> needed_files() const;
  void check_disk();

  std::string pick_tag(Client& client) { return "t" + std::to_string(client.random.below(4)); }
  PossibleValues& possible_of(Client& client, const std::string& tag) {
    return client.tags.try_emplace(tag, PossibleValues{std::nullopt}).first->second;
  }
  auth::Access access(const Client& client) const;
  // Returns true if the node has not stopped since `incarnation`. Otherwise the client must ignore the response.
  bool still_running(std::uint64_t incarnation) const { return incarnation == node_.incarnation(); }
  void violation(const Client& client, const std::string& what);

  World& world_;
  SimNode& node_;
  PushPullOptions options_;
  SimRandom random_;
  SimRandom process_random_;
  std::deque<Client> clients_;
  std::vector<std::string> violations_;
  std::uint64_t acknowledged_ = 0;
  std::uint64_t crashes_ = 0;
  std::uint64_t power_cuts_ = 0;
  HistoryClient history_;
};

// Returns true for errors caused by injected disk faults, which imply nothing about the stored content.
inline bool is_fault(const Error& error) {
  return error.code == ErrorCode::io || error.code == ErrorCode::out_of_space;
}

}  // namespace hansa::sim
