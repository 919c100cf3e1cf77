#include "extensions/cache/gateway/suspect_copies.h"

#include <chrono>

#include "base/io/wait.h"
#include "base/json.h"
#include "cluster/membership/heartbeat_monitor.h"

namespace hansa::cache {
namespace {

constexpr io::Duration suspect_copy_timeout = std::chrono::seconds(3);

}  // namespace

io::Task<void> SuspectCopies::report(SuspectBlob suspect, std::string sender) {
  if (sender.empty() || sender == self_) co_return co_await check(std::move(suspect));
  const io::NodeId member(std::move(sender));
  if (!ports_.cluster) co_return;
  if (const auto members = ports_.cluster->members.members(); members.find(member) == nullptr) co_return;
  const Json arguments = {
      {"repository", suspect.repository.text()}, {"digest", suspect.digest.text()}, {"size", suspect.size}};
  io::PeerRequest request{.verb = verb_, .arguments = format_json(arguments), .body = nullptr};
  // The cache node repeats its report after the next mismatch, and has a problem if these go on.
  [[maybe_unused]] const auto passed =
      co_await io::with_deadline(suspect_copy_timeout, ports_.cluster->peers.call(member, std::move(request)));
}

io::Task<Result<io::PeerResponse>> SuspectCopies::serve(io::PeerRequest request) {
  const Json arguments = parse_json(request.arguments);
  HANSA_CO_TRY(auto repository, oci::RepositoryName::parse(json_text(arguments, "repository")));
  HANSA_CO_TRY(const auto digest, oci::Digest::parse(json_text(arguments, "digest")));
  SuspectBlob suspect{
      .repository = std::move(repository), .digest = digest, .size = find_json_number(arguments, "size").value_or(0)};
  co_await check(std::move(suspect));
  co_return io::PeerResponse{.result = "{}", .body = nullptr};
}

io::Task<void> SuspectCopies::check(SuspectBlob suspect) {
  // The plane would take a deleted blob for a lost one.
  if (!ports_.catalog.read(&catalog::Snapshot::is_visible, suspect.digest).value_or(false)) co_return;
  // An empty range opens the file that a pull would get: a replica, an extra copy or the cached copy of an object.
  const registry::BlobRead read{.repository = suspect.repository, .digest = suspect.digest, .size = suspect.size};
  const auto copy = co_await io::with_deadline(suspect_copy_timeout, ports_.plane.open_range(read));
  if (copy && checks_.add(suspect.digest, *copy)) has_work_.notify();
}

io::Task<void> SuspectCopies::run() {
  while (co_await has_work_.wait()) co_await checks_.work();
}

}  // namespace hansa::cache
