#include "extensions/mirror/blobs/owners.h"

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/io/stall_timeout.h"
#include "cluster/json_fields.h"
#include "cluster/routing/choose.h"

namespace hansa::mirror {
namespace {

// An owner may be silent for as long as its upstream is. It is given up when it has answered no ping for this long.
constexpr io::Duration owner_ping_timeout = std::chrono::seconds(3);

template <class T>
io::Task<Result<T>> while_responding(const cluster::HeartbeatMonitor& heartbeats, io::NodeId owner,
                                     io::Task<Result<T>> task) {
  static constexpr int checks = 6;
  std::uint64_t progress = 0;
  int silent = 0;
  io::StallLimit limit = [] { return owner_ping_timeout / checks; };
  io::ProgressCounter responding = [&] {
    heartbeats.follow(owner);
    silent = heartbeats.fresh(owner) ? 0 : silent + 1;
    return silent > checks ? progress : ++progress;
  };
  co_return co_await io::with_stall_timeout(std::move(limit), std::move(responding), std::move(task));
}

class OwnerBody final : public io::ByteSource {
 public:
  OwnerBody(const cluster::HeartbeatMonitor& heartbeats, io::NodeId owner, std::shared_ptr<io::ByteSource> body)
      : heartbeats_(heartbeats), owner_(std::move(owner)), body_(std::move(body)) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    auto count = co_await while_responding(heartbeats_, owner_, body_->read(out));
    if (count || count.error().code == ErrorCode::cancelled) co_return count;
    co_return make_error(ErrorCode::disconnected,
                         "node " + owner_.value() + " stopped sending: " + count.error().message);
  }

 private:
  const cluster::HeartbeatMonitor& heartbeats_;
  const io::NodeId owner_;
  const std::shared_ptr<io::ByteSource> body_;
};

std::string wire_text(const nlohmann::json& json) {
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::string encode_owner_request(const BlobRequest& request, std::uint64_t offset) {
  const Target& target = request.target;
  nlohmann::json json = {{"identity", target.client().identity()},
                         {"local", target.local.text()},
                         {"remote", target.source.repository.text()},
                         {"digest", request.digest.text()},
                         {"via", target.source.via},
                         {"background", target.source.background},
                         {"separate", request.separate},
                         {"offset", offset}};
  if (request.size) json["size"] = *request.size;
  return wire_text(json);
}

Error decode_owner_error(const nlohmann::json& json) {
  ErrorCode code = cluster::flag_in(json, "denied") ? ErrorCode::denied : ErrorCode::unavailable;
  if (cluster::flag_in(json, "missing")) code = ErrorCode::not_found;
  return make_error(code, Subject::blob, cluster::text_in(json, "error").value_or(""));
}

}  // namespace

Result<OwnerRequest> decode_owner_request(std::string_view arguments, const Upstreams& upstreams) {
  const auto json = nlohmann::json::parse(arguments, nullptr, false);
  if (!json.is_object()) return make_error(ErrorCode::invalid, "the arguments of a mirror request are malformed");
  OwnerRequest request;
  Target& target = request.blob.target;
  HANSA_TRY(target.local, oci::RepositoryName::parse(cluster::text_in(json, "local").value_or("")));
  HANSA_TRY(target.source.repository, oci::RepositoryName::parse(cluster::text_in(json, "remote").value_or("")));
  HANSA_TRY(request.blob.digest, oci::Digest::parse(cluster::text_in(json, "digest").value_or("")));
  for (const auto& id : json.value("via", nlohmann::json::array())) {
    if (id.is_string()) target.source.via.push_back(id.get<std::string>());
  }
  target.source.background = cluster::flag_in(json, "background");
  request.blob.size = cluster::number_in(json, "size");
  request.blob.separate = cluster::flag_in(json, "separate");
  request.offset = cluster::number_in(json, "offset").value_or(0);
  const auto identity = cluster::text_in(json, "identity");
  const auto known =
      std::ranges::find_if(upstreams, [&](const auto& one) { return one->client->identity() == identity; });
  if (known == upstreams.end()) return make_error(ErrorCode::unsupported, "this member has no such upstream");
  target.upstream = *known;
  return request;
}

std::string encode_owner_size(std::uint64_t size) {
  return wire_text({{"size", size}});
}

std::string encode_owner_wait() {
  return wire_text({{"wait", true}});
}

std::string encode_owner_error(const Error& error) {
  return wire_text({{"error", error.message},
                    {"missing", error.code == ErrorCode::not_found},
                    {"denied", error.code == ErrorCode::denied}});
}

std::vector<io::NodeId> Owners::before_self(const oci::Digest& digest) const {
  std::vector<io::NodeId> order;
  if (!cluster_) return order;
  const io::NodeId& self = cluster_->members.self();
  std::vector<cluster::Source> rest = {{.id = self}};
  for (const cluster::MemberState& member : cluster_->members.members()) {
    if (member.alive && member.id != self && !cluster_->heartbeats.leaving(member.id))
      rest.push_back({.id = member.id});
  }
  const std::string key = cluster::source_key(digest, 0);
  while (true) {
    const auto best = rest.begin() + static_cast<std::ptrdiff_t>(*cluster::choose_source(rest, key, 0));
    if (best->id == self) return order;
    order.push_back(best->id);
    rest.erase(best);
  }
}

io::Task<Owners::Answer> Owners::ask(io::NodeId owner, std::string_view verb, std::string arguments) const {
  while (true) {
    auto call = cluster_->peers.call(owner, {.verb = std::string(verb), .arguments = arguments, .body = nullptr});
    HANSA_CO_TRY(auto response, co_await while_responding(cluster_->heartbeats, owner, std::move(call)));
    const auto json = nlohmann::json::parse(response.result, nullptr, false);
    if (!json.is_object()) co_return make_error(ErrorCode::invalid, "the answer to a mirror request is malformed");
    if (cluster::flag_in(json, "wait")) continue;
    if (json.contains("error")) co_return Answer(std::in_place, decode_owner_error(json));
    blob::Transfer transfer{.size = cluster::number_in(json, "size").value_or(0), .body = nullptr};
    if (response.body)
      transfer.body = std::make_shared<OwnerBody>(cluster_->heartbeats, owner, std::move(response.body));
    co_return Answer(std::in_place, std::move(transfer));
  }
}

io::Task<Owners::Answer> Owners::open(io::NodeId owner, BlobRequest request, std::uint64_t offset) const {
  return ask(std::move(owner), blob_verb, encode_owner_request(request, offset));
}

io::Task<Result<bool>> Owners::store(BlobRequest request) const {
  const std::vector<io::NodeId> owners = before_self(request.digest);
  for (const io::NodeId& owner : owners) {
    const Answer answer = co_await ask(owner, store_verb, encode_owner_request(request, 0));
    if (!answer && answer.error().code == ErrorCode::cancelled) co_return answer.error();
    if (!answer) continue;
    if (!*answer) co_return answer->error();
    co_return true;
  }
  co_return false;
}

}  // namespace hansa::mirror
