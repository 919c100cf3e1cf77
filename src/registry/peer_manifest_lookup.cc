#include "registry/peer_manifest_lookup.h"

#include "base/io/scope.h"
#include "base/io/wait.h"
#include "base/json.h"
#include "cluster/membership/scaling.h"

namespace hansa::registry {
namespace {

constexpr io::Duration peer_lookup_timeout = std::chrono::seconds(1);
constexpr io::Duration peer_lookup_backoff = std::chrono::seconds(2);

// The first definite answer from any peer.
struct FirstAnswer {
  std::optional<catalog::ManifestState> found;
  std::optional<Error> not_found;
  bool arrived() const { return found || not_found; }
};

std::optional<catalog::ManifestState> decode_manifest_state(const std::string& text) {
  const auto json = parse_json(text);
  auto media_type = find_json_string(json, "mediaType");
  const auto size = find_json_number(json, "size");
  const auto digest = oci::Digest::parse(json_string(json, "digest"));
  if (!digest || !media_type || !size) return std::nullopt;
  catalog::ManifestState state;
  state.digest = *digest;
  state.media_type = *std::move(media_type);
  state.size = *size;
  return state;
}

io::Task<void> ask_peer_for_manifest(io::PeerNetwork* peers, io::NodeId peer, std::string arguments, FirstAnswer* first,
                                     io::TaskScope* scope) {
  io::PeerRequest request{.verb = "manifest.find", .arguments = std::move(arguments), .body = nullptr};
  auto answer = co_await io::with_deadline(peer_lookup_timeout, peers->call(std::move(peer), std::move(request)));
  if (first->arrived()) co_return;
  if (answer) {
    first->found = decode_manifest_state(answer->result);
  } else if (answer.error().code == ErrorCode::not_found) {
    first->not_found = std::move(answer).error();
  }
  if (first->arrived()) scope->cancel();
}

}  // namespace

io::Task<Result<std::optional<catalog::ManifestState>>> PeerManifestLookup::find(oci::RepositoryName repository,
                                                                                 oci::Reference reference) {
  const auto now = [this] { return catalog_.boot_time().since_boot.count(); };
  // If no peer could answer a moment ago, asking again would only slow down every read.
  if (now() - last_failure_.load() < peer_lookup_backoff.count()) co_return std::optional<catalog::ManifestState>{};
  const std::string arguments =
      Json{{"repository", repository.text()}, {"reference", oci::to_string(reference)}}.dump();
  io::TaskContext& context = co_await io::current_context();
  const io::InPhase phase(context, io::Phase::peer);
  io::TaskScope scope(context);
  FirstAnswer first;
  const auto members = members_.members();
  for (const auto* member : cluster::some_peers(members, members_.self(), static_cast<std::uint64_t>(now()))) {
    scope.spawn("ask a peer for a manifest", ask_peer_for_manifest(&peers_, member->id, arguments, &first, &scope));
  }
  co_await scope.join();
  if (first.not_found) co_return *std::move(first.not_found);
  if (!first.found) last_failure_ = now();
  co_return std::move(first.found);
}

io::Task<Result<io::PeerResponse>> PeerManifestLookup::on_find(io::PeerRequest request) {
  const auto json = parse_json(request.arguments);
  const auto name = find_json_string(json, "repository");
  const auto wanted = find_json_string(json, "reference");
  if (!name || !wanted) {
    co_return make_error(ErrorCode::invalid, Subject::request, "malformed manifest.find request");
  }
  HANSA_CO_TRY(const auto repository, oci::RepositoryName::parse(*name));
  HANSA_CO_TRY(const auto reference, oci::parse_reference(*wanted));
  auto query = [&](ReadView& view) { return require_manifest(view, repository, reference); };
  HANSA_CO_TRY(const auto state, co_await reader_.read(repository.text(), ReadMode::barrier, query));
  const Json found = {{"digest", state.digest.text()}, {"mediaType", state.media_type}, {"size", state.size}};
  co_return io::PeerResponse{.result = found.dump(), .body = nullptr};
}

void PeerManifestLookup::serve(cluster::PeerDispatch& dispatch) {
  dispatch.on("manifest.find", [this](io::NodeId, io::PeerRequest request) { return on_find(std::move(request)); });
}

}  // namespace hansa::registry
