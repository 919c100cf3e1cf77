#include "extensions/mirror/blobs/owners.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/io/stall_timeout.h"
#include "base/json.h"
#include "cluster/routing/choose.h"
#include "store/blob/chain/peer_transport.h"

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

Json encode_owner_request(const BlobRequest& request) {
  const MirroredRepository& target = request.target;
  Json json = {{"identity", target.client().identity()},
               {"local", target.local.text()},
               {"remote", target.source.repository.text()},
               {"digest", request.digest.text()},
               {"via", target.source.via},
               {"background", target.source.background},
               {"separate", request.separate}};
  if (request.size) json["size"] = *request.size;
  return json;
}

Error decode_owner_error(const Json& json) {
  ErrorCode code = json_flag(json, "denied") ? ErrorCode::denied : ErrorCode::unavailable;
  if (json_flag(json, "permanent")) code = ErrorCode::unsupported;
  if (json_flag(json, "missing")) code = ErrorCode::not_found;
  return make_error(code, Subject::blob, json_string(json, "error"));
}

}  // namespace

blob::FetchKey arrival_key(const BlobRequest& request) {
  const MirroredRepository& target = request.target;
  return {request.digest,
          target.local.text() + " " + target.client().identity() + (request.separate ? joined(target.source.via) : "")};
}

Result<OwnerRequest> decode_owner_request(std::string_view arguments, const Context& context) {
  const auto json = parse_json(arguments);
  if (!json.is_object()) return make_error(ErrorCode::invalid, "the arguments of a mirror request are malformed");
  OwnerRequest request;
  MirroredRepository& target = request.blob.target;
  HANSA_TRY(target.local, oci::RepositoryName::parse(json_string(json, "local")));
  HANSA_TRY(target.source.repository, oci::RepositoryName::parse(json_string(json, "remote")));
  HANSA_TRY(request.blob.digest, oci::Digest::parse(json_string(json, "digest")));
  target.source.via = json_strings(json, "via");
  target.source.background = json_flag(json, "background");
  request.blob.size = find_json_number(json, "size");
  request.blob.separate = json_flag(json, "separate");
  if (json.contains("request")) HANSA_RETURN_IF_ERROR(read_fields(json["request"], request.chain, Strictness::typed));
  const auto identity = find_json_string(json, "identity");
  const auto upstreams = context.upstreams();
  const auto known =
      std::ranges::find_if(*upstreams, [&](const auto& one) { return one->client->identity() == identity; });
  if (known == upstreams->end()) return make_error(ErrorCode::precondition, "this member has no such upstream");
  target = context.make_target(*known, target.local, target.source);
  return request;
}

std::string encode_owner_wait() {
  return format_json({{"wait", true}});
}

std::string encode_owner_error(const Error& error) {
  return format_json({{"error", error.message},
                      {"missing", error.code == ErrorCode::not_found},
                      {"permanent", is_permanent(error)},
                      {"denied", error.code == ErrorCode::denied}});
}

std::vector<io::NodeId> Owners::before_self(const oci::Digest& digest) const {
  std::vector<io::NodeId> order;
  if (!cluster_) return order;
  const io::NodeId& self = cluster_->members.self();
  std::vector<cluster::Source> rest = {{.id = self}};
  for (const cluster::MemberState& member : cluster_->members.members()) {
    if (member.alive && member.id != self && !cluster_->heartbeats.leaving(member.id) &&
        !cluster_->members.avoids(member.id))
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

io::Task<Result<chain::Reply>> Owners::ask(io::NodeId member, std::string_view verb, std::string arguments) const {
  auto call =
      cluster_->peers.call(member, {.verb = std::string(verb), .arguments = std::move(arguments), .body = nullptr});
  HANSA_CO_TRY(auto response, co_await while_responding(cluster_->heartbeats, member, std::move(call)));
  if (const auto json = parse_json(response.result); json.contains("error")) {
    co_return chain::Reply{.origin_error = decode_owner_error(json)};
  }
  if (response.body)
    response.body = std::make_shared<OwnerBody>(cluster_->heartbeats, member, std::move(response.body));
  co_return chain::from_peer_response(std::move(response));
}

class Owners::Group final : public chain::Group {
 public:
  Group(const Owners& owners, BlobRequest blob, std::shared_ptr<OriginReport> report)
      : owners_(owners), blob_(std::move(blob)), report_(std::move(report)) {}

  std::string self() const override { return members().self().value(); }
  std::vector<std::string> trackers() override {
    std::vector<std::string> names;
    for (const io::NodeId& owner : owners_.before_self(blob_.digest)) names.push_back(owner.value());
    return names;
  }
  io::Task<Result<chain::Reply>> call(std::string node, chain::Request request) override {
    Json arguments = encode_owner_request(blob_);
    arguments["background"] = !request.urgent;
    arguments["request"] = json_of(request);
    return owners_.ask(io::NodeId(std::move(node)), blob_verb, format_json(arguments));
  }
  bool is_avoided() const override { return members().avoids(members().self()); }
  void count_received(std::size_t, bool from_peer) override { report_->from_peer = from_peer; }

 private:
  const cluster::Membership& members() const { return owners_.cluster_->members; }

  const Owners& owners_;
  const BlobRequest blob_;
  const std::shared_ptr<OriginReport> report_;
};

std::shared_ptr<chain::Group> Owners::group(BlobRequest request, std::shared_ptr<OriginReport> report) const {
  if (!cluster_ || cluster_->members.members().size() < 2) return nullptr;
  return std::make_shared<Group>(*this, std::move(request), std::move(report));
}

io::Task<Result<bool>> Owners::store(BlobRequest request) const {
  const std::vector<io::NodeId> owners = before_self(request.digest);
  for (const io::NodeId& owner : owners) {
    Result<chain::Reply> answer = chain::Reply{.wait = true};
    while (answer && answer->wait) answer = co_await ask(owner, store_verb, format_json(encode_owner_request(request)));
    if (!answer && answer.error().code == ErrorCode::cancelled) co_return answer.error();
    if (!answer) continue;
    if (answer->origin_error) co_return *answer->origin_error;
    co_return true;
  }
  co_return false;
}

}  // namespace hansa::mirror
