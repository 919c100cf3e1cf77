// RepositorySync lists what the content rules select at one upstream, and copies it tag by tag. A failure is counted
// in the tally and does not stop the other tags. The methods fail only with ErrorCode::cancelled, except list_tags().
//
// Thread safety: several coroutines of one executor may use it at a time. The ports and counters must outlive it.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "extensions/mirror/periodic/counter_table.h"
#include "extensions/mirror/periodic/periodic.h"
#include "registry/maintenance/retention/retention_scan.h"

namespace hansa::mirror::periodic {

inline constexpr std::size_t concurrent_repositories = 3;  // Per upstream and node.

// The repositories of an upstream that the rules select.
struct Listing {
  std::vector<oci::RepositoryName> names;  // At the upstream, sorted.
  Tally failure;                           // If the catalog could not be listed, `names` has only the literal ones.
};

// Follows a run that an operator started.
struct Watch {
  RunObserver observer;
  RunProgress progress = {};
  double repository_weight = 1;  // The part of the whole run that one repository stands for.
};

class RepositorySync {
 public:
  // `watch` may be null.
  RepositorySync(const Ports& ports, CounterTable& counters, std::shared_ptr<const Upstream> upstream, Watch* watch)
      : ports_(ports), counters_(counters), upstream_(std::move(upstream)), watch_(watch) {}

  io::Task<Result<Listing>> list_repositories();
  // Returns all tags, whether or not the rules select them. Fails with the errors of upstream::Client.
  io::Task<Result<std::vector<oci::Tag>>> list_tags(oci::RepositoryName remote);

  // Copies the tags that the rules select.
  io::Task<Result<Tally>> sync(oci::RepositoryName remote);
  // Copies those of `listed` that the rules select.
  io::Task<Result<Tally>> sync_listed(oci::RepositoryName remote, oci::RepositoryName local,
                                      std::vector<oci::Tag> listed);
  // Copies one tag, whatever the rules say. `listed` has all tags of the repository, `weight` is as in Watch,
  // and `unless` as in CopyRequest.
  io::Task<Result<Tally>> sync_tag(oci::RepositoryName remote, oci::RepositoryName local, oci::Tag tag,
                                   std::shared_ptr<const std::vector<oci::Tag>> listed, double weight,
                                   std::optional<oci::Digest> unless = {});

  // Logs and counts the failure of `what`, and returns it as a tally.
  Result<Tally> failure(const std::string& what, const Error& error);

 private:
  io::Task<Result<maintenance::UnretainedTags>> find_unretained(const oci::RepositoryName& local,
                                                                const std::vector<oci::Tag>& selected);
  io::Task<Result<void>> remove_obsolete(const oci::RepositoryName& remote, const oci::RepositoryName& local,
                                         const std::vector<oci::Tag>& listed, const std::vector<oci::Tag>& selected);
  Tally success(const std::string& what, const CopyOutcome& outcome);
  Tally unsupported(const std::string& what, const Error& error);
  void advance(double fraction, std::uint64_t bytes);
  void announce(const std::string& line);

  const Ports& ports_;
  CounterTable& counters_;
  const std::shared_ptr<const Upstream> upstream_;
  Watch* const watch_;
};

}  // namespace hansa::mirror::periodic
