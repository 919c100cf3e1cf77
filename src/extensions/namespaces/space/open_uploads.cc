#include "extensions/namespaces/space/open_uploads.h"

#include "base/io/scope.h"
#include "base/io/wait.h"
#include "base/json.h"
#include "catalog/query/usage.h"
#include "cluster/peer_dispatch.h"

namespace hansa::namespaces {
namespace {

constexpr const char* uploads_verb = "space.uploads";
constexpr io::Duration uploads_answer_timeout = std::chrono::seconds(1);

}  // namespace

UploadsByNamespace OpenUploads::owned() const {
  UploadsByNamespace found;
  const registry::UploadBytes uploads = registry_.upload_bytes();
  for (const auto& [repository, bytes] : uploads.by_repository) {
    found.bytes[std::string(catalog::namespace_of(repository))] += bytes;
    found.bytes[""] += bytes;
  }
  return found;
}

UploadsByNamespace OpenUploads::here() const {
  UploadsByNamespace found = owned();
  found.bytes[""] = registry_.upload_bytes().total;
  found.complete = !cluster_;
  return found;
}

io::Task<UploadsByNamespace> OpenUploads::everywhere() const {
  if (!cluster_) co_return here();
  UploadsByNamespace all = owned();
  io::TaskContext& context = co_await io::current_context();
  io::TaskScope scope(context.executor());
  const auto members = cluster_->members.members();
  for (const cluster::MemberState& member : members) {
    if (member.alive && member.id != cluster_->members.self())
      scope.spawn("ask for open uploads", add_peer(member.id, all));
  }
  co_await scope.join();
  co_return all;
}

io::Task<void> OpenUploads::add_peer(io::NodeId peer, UploadsByNamespace& all) const {
  io::PeerRequest request{.verb = uploads_verb, .arguments = "{}", .body = nullptr};
  const auto response =
      co_await io::with_deadline(uploads_answer_timeout, cluster_->peers.call(std::move(peer), std::move(request)));
  const Json bytes = response ? parse_json(response->result) : Json();
  if (!bytes.is_object()) {
    all.complete = false;
    co_return;
  }
  for (const auto& item : bytes.items()) all.bytes[item.key()] += json_number(bytes, item.key());
}

io::Task<Result<io::PeerResponse>> OpenUploads::answer() const {
  co_return io::PeerResponse{.result = format_json(Json(owned().bytes)), .body = nullptr};
}

void OpenUploads::serve(cluster::PeerDispatch& dispatch) const {
  dispatch.on(uploads_verb, [this](const io::NodeId&, const io::PeerRequest&) { return answer(); });
}

}  // namespace hansa::namespaces
