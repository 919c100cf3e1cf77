// OracleClient checks every response of a cluster against ReferenceRegistry. It sends all kinds of distribution
// requests (conditional pushes, pushes with several tags, paginated and filtered listings, deletes and mounts) to
// random members, one at a time, while a derived class injects faults. A response must not depend on which member
// serves it or on the faults that the member has seen.
//
// A request with an unknown outcome is retried until it gets a definite response, which may then be the response to a
// repeated request. The cluster's grace period must be longer than the run, so that nothing is garbage-collected.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "sim/checkers/reference_registry.h"
#include "sim/sim_members.h"
#include "sim/workloads/answer.h"

namespace hansa::sim {

class OracleClient {
 public:
  virtual ~OracleClient() = default;

  const std::vector<std::string>& violations() const { return violations_; }
  std::uint64_t acknowledged() const { return acknowledged_; }  // Requests with a correct response.
  std::uint64_t crashes() const { return crashes_; }

 protected:
  OracleClient(World& world, SimMembers& members, std::size_t operations);

  // Called before each operation of work(), while no request is running.
  virtual io::Task<void> before_operation(std::size_t /*number*/) { co_return; }
  // Returns true if the member may answer a mount or a HEAD by asking for a blob that the repository contains.
  virtual bool may_ask_for_upload(std::size_t /*member*/, const oci::Digest&) { return false; }

  template <class T>
  using Request = std::function<io::Task<Result<T>>(registry::Registry&)>;
  template <class T>
  using Formatter = std::function<std::string(const std::conditional_t<std::is_void_v<T>, bool, T>&)>;

  // Returns true if a member may give this response regardless of the reference. Such a request has no effect.
  using MayAnswer = std::function<bool(std::size_t member, const std::string& response)>;
  // Retries the request until it gets a definite response, and compares that with the reference. `format` converts a
  // successful result to text. `reference` applies the request to the reference registry and returns the expected text.
  template <class T>
  io::Task<void> compare(std::string request, Request<T> action, Formatter<T> format,
                         std::function<std::string()> reference, MayAnswer may_answer = {});
  io::Task<void> work();
  io::Task<void> any_request();
  io::Task<void> compare_all();

  io::Task<void> push_blob(oci::RepositoryName repository, std::string content);
  io::Task<void> push_image();
  io::Task<void> head_blob(oci::RepositoryName repository, oci::Digest digest);
  io::Task<void> get_blob(oci::RepositoryName repository, oci::Digest digest);
  io::Task<void> delete_blob();
  io::Task<void> mount();
  io::Task<void> put();
  ReferenceRegistry::Put draw_put(const oci::RepositoryName& repository);
  io::Task<void> put_manifest(oci::RepositoryName repository, ReferenceRegistry::Put push, bool by_digest);
  io::Task<void> get(oci::RepositoryName repository, oci::Reference reference);
  io::Task<void> remove();
  io::Task<void> list_tags(oci::RepositoryName repository, registry::Page page);
  io::Task<void> list_repositories(registry::Page page);
  io::Task<void> list_referrers(oci::RepositoryName repository, oci::Digest subject, std::vector<std::string> types,
                                registry::Page page);

  const Image& draw_known() { return drawn_from(images_, random_); }
  const oci::RepositoryName& draw_repository() { return drawn_from(repositories_, random_); }
  oci::Reference draw_reference();
  const std::pair<const oci::Digest, std::string>& draw_blob();
  registry::Page draw_page(std::string after);
  std::size_t draw_member() { return fixed_member_ ? *fixed_member_ : random_.below(members_.size()); }
  void violation(const std::string& what);

  World& world_;
  SimMembers& members_;
  const std::size_t operations_;
  SimExecutor executor_;
  SimRandom random_;
  std::vector<Image> images_;  // all that this run pushes
  std::vector<oci::RepositoryName> repositories_;
  ReferenceRegistry reference_;
  std::optional<std::size_t> fixed_member_;  // If set, all requests go to this member.
  std::vector<std::string> violations_;
  std::uint64_t acknowledged_ = 0;
  std::uint64_t crashes_ = 0;
};

}  // namespace hansa::sim
