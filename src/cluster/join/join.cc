#include "cluster/join/join.h"

#include <nlohmann/json.hpp>

#include "base/json_fields.h"
#include "cluster/join/join_token.h"
#include "net/pki/files.h"

namespace hansa::cluster {
namespace {

constexpr std::size_t max_node_id = 64;

template <class Message>
Result<Message> decode_join_message(std::string_view text, const std::string& what) {
  Result<Message> message = make_error(ErrorCode::invalid, "it is too large");
  if (text.size() <= max_join_message) message = decode_fields<Message>(text, Strictness::complete);
  if (message) return message;
  return make_error(
      ErrorCode::invalid, Subject::request,
      "the " + what + " is malformed (" + message.error().message + "); do both machines run the same version?");
}

bool is_node_id(std::string_view id) {
  constexpr std::string_view allowed = "abcdefghijklmnopqrstuvwxyz0123456789-";
  return !id.empty() && id.size() <= max_node_id && id.find_first_not_of(allowed) == std::string_view::npos;
}

}  // namespace

void for_fields(Is<JoinRequest> auto& request, auto field) {
  field("token", request.token);
  field("node", request.node);
  field("publicKey", request.public_key);
  field("hosts", request.hosts);
  field("peer", request.peer);
  field("url", request.url);
  field("etcdHost", request.etcd_host);
  field("etcdPeerPort", request.etcd_peer_port);
  field.sparse("returning", request.returning);
}

std::string encode(const JoinRequest& request) {
  return encode_fields(request);
}

Result<JoinRequest> decode_join_request(std::string_view text) {
  return decode_join_message<JoinRequest>(text, "join request");
}

void for_fields(Is<JoinResponse> auto& answer, auto field) {
  field("cluster", answer.directory.cluster);
  field("secret", answer.directory.secret);
  field("managed", answer.directory.managed);
  field("endpoints", answer.directory.endpoints);
  field("peers", answer.directory.peers);
  field("ca", answer.authority.certificate);
  field("caKey", answer.authority.key);
  field("certificate", answer.certificate);
  field("etcdQuota", answer.etcd_quota);
}

std::string encode(const JoinResponse& answer) {
  return encode_fields(answer);
}

Result<JoinResponse> decode_join_response(std::string_view text) {
  return decode_join_message<JoinResponse>(text, "join response");
}

Result<JoinResponse> handle_join(const JoinContext& terms, const JoinRequest& request) {
  HANSA_TRY(const std::string fingerprint, pki::ca_fingerprint(terms.authority.certificate));
  const auto check_with = [&](const std::string& secret) {
    return check_join_token(request.token, secret, fingerprint, terms.generation, terms.now);
  };
  const bool discovered =
      !terms.discovery_secret.current.empty() && terms.discovery_secret.verify(check_with).has_value();
  if (!discovered) HANSA_RETURN_IF_ERROR(check_with(terms.directory.secret));
  if (!is_node_id(request.node)) {
    return make_error(ErrorCode::invalid, Subject::request,
                      "a node id must have 1 to 64 characters from a-z, 0-9 and '-'");
  }
  if (request.returning && !terms.knows_node) {
    return make_error(ErrorCode::unavailable, "this member cannot read the list of members yet");
  }
  if (request.returning && !*terms.knows_node) {
    return make_error(ErrorCode::denied,
                      "the data directory belongs to member " + request.node +
                          ", which this cluster does not know, "
                          "and the cluster would delete the blobs that its own images do not use; nothing was changed. "
                          "Check the join URL, or use an "
                          "empty storage.rootDirectory. If the cluster was restored to a time before this member "
                          "joined, move disk.json and view.db* out of the directory too");
  }
  JoinResponse out{
      .directory = terms.directory, .authority = terms.authority, .certificate = {}, .etcd_quota = terms.etcd_quota};
  const pki::CertificateSubject subject{.node = request.node, .hosts = request.hosts};
  HANSA_TRY(out.certificate, pki::issue_certificate(terms.authority, subject, request.public_key, terms.now));
  return out;
}

Result<void> save_join_response(io::Disk& disk, const std::string& root, const JoinResponse& answer,
                                const std::string& key) {
  HANSA_TRY(const auto before, pki::read_cluster_directory(disk, root));
  if (before && before->cluster != answer.directory.cluster) {
    return make_error(ErrorCode::conflict, Subject::file,
                      pki::cluster_paths(root).state +
                          " shows that this machine is in another cluster; move the directory away to join this one");
  }
  const pki::ClusterPaths paths = pki::cluster_paths(root);
  HANSA_RETURN_IF_ERROR(disk.make_directories(paths.directory));
  HANSA_RETURN_IF_ERROR(pki::replace_file(disk, paths.ca, answer.authority.certificate, io::OpenMode::create));
  HANSA_RETURN_IF_ERROR(pki::replace_file(disk, paths.ca_key, answer.authority.key, io::OpenMode::create_private));
  HANSA_RETURN_IF_ERROR(pki::replace_file(disk, paths.key, key, io::OpenMode::create_private));
  HANSA_RETURN_IF_ERROR(pki::replace_file(disk, paths.certificate, answer.certificate, io::OpenMode::create));
  return pki::write_cluster_directory(disk, root, answer.directory);
}

}  // namespace hansa::cluster
