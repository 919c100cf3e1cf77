#include "net/pki/join.h"

#include <nlohmann/json.hpp>

#include "net/pki/files.h"
#include "net/pki/join_token.h"

namespace hansa::pki {
namespace {

using Json = nlohmann::json;

constexpr std::size_t max_node_id = 64;

// Reads the fields of a JSON message and records an error if one is invalid.
class FieldReader {
 public:
  FieldReader(std::string_view text, std::string_view what) : what_(what) {
    if (text.size() <= max_join_message) json_ = Json::parse(text, nullptr, false);
    if (!json_.is_object()) error_ = "it is too large or not a JSON object";
  }
  FieldReader& read(const char* name, std::string& out) {
    if (const Json* field = find(name, &Json::is_string)) out = field->get<std::string>();
    return *this;
  }
  FieldReader& read(const char* name, bool& out) {
    if (const Json* field = find(name, &Json::is_boolean)) out = field->get<bool>();
    return *this;
  }
  template <std::unsigned_integral Unsigned>
  FieldReader& read(const char* name, Unsigned& out) {
    const Json* field = find(name, &Json::is_number_unsigned);
    if (field == nullptr) return *this;
    const auto value = field->get<std::uint64_t>();
    if (value > std::numeric_limits<Unsigned>::max()) error_ = std::string(name) + " is too large";
    out = static_cast<Unsigned>(value);
    return *this;
  }
  FieldReader& read(const char* name, std::vector<std::string>& out) {
    const Json* field = find(name, &Json::is_array);
    if (field == nullptr) return *this;
    for (const Json& one : *field) {
      if (!one.is_string()) error_ = std::string(name) + " contains a value that is not a string";
      if (error_.empty()) out.push_back(one.get<std::string>());
    }
    return *this;
  }
  Result<void> outcome() const {
    if (error_.empty()) return {};
    return make_error(ErrorCode::invalid, Subject::request,
                      "the " + what_ + " is malformed (" + error_ + "); do both machines run the same version?");
  }

 private:
  const Json* find(const char* name, bool (Json::*is)() const noexcept) {
    if (!error_.empty()) return nullptr;
    const auto field = json_.find(name);
    if (field != json_.end() && ((*field).*is)()) return &*field;
    error_ = std::string("missing or invalid \"") + name + "\"";
    return nullptr;
  }
  Json json_;
  std::string what_;
  std::string error_;
};

bool is_node_id(std::string_view id) {
  constexpr std::string_view allowed = "abcdefghijklmnopqrstuvwxyz0123456789-";
  return !id.empty() && id.size() <= max_node_id && id.find_first_not_of(allowed) == std::string_view::npos;
}

}  // namespace

std::string encode(const JoinRequest& request) {
  return Json({{"token", request.token},
               {"node", request.node},
               {"publicKey", request.public_key},
               {"hosts", request.hosts},
               {"peer", request.peer},
               {"url", request.url},
               {"etcdHost", request.etcd_host},
               {"etcdPeerPort", request.etcd_peer_port}})
      .dump();
}

Result<JoinRequest> decode_join_request(std::string_view text) {
  JoinRequest out;
  FieldReader fields(text, "join request");
  fields.read("token", out.token).read("node", out.node).read("publicKey", out.public_key).read("hosts", out.hosts);
  fields.read("peer", out.peer).read("url", out.url).read("etcdHost", out.etcd_host);
  fields.read("etcdPeerPort", out.etcd_peer_port);
  HANSA_CHECK(fields.outcome());
  return out;
}

std::string encode(const JoinResponse& answer) {
  return Json({{"cluster", answer.directory.cluster},
               {"secret", answer.directory.secret},
               {"managed", answer.directory.managed},
               {"endpoints", answer.directory.endpoints},
               {"peers", answer.directory.peers},
               {"ca", answer.authority.certificate},
               {"caKey", answer.authority.key},
               {"certificate", answer.certificate},
               {"etcdQuota", answer.etcd_quota}})
      .dump();
}

Result<JoinResponse> decode_join_response(std::string_view text) {
  JoinResponse out;
  FieldReader fields(text, "join response");
  fields.read("cluster", out.directory.cluster)
      .read("secret", out.directory.secret)
      .read("managed", out.directory.managed);
  fields.read("endpoints", out.directory.endpoints).read("peers", out.directory.peers);
  fields.read("ca", out.authority.certificate).read("caKey", out.authority.key);
  fields.read("certificate", out.certificate).read("etcdQuota", out.etcd_quota);
  HANSA_CHECK(fields.outcome());
  return out;
}

Result<JoinResponse> handle_join(const JoinContext& terms, const JoinRequest& request) {
  HANSA_TRY(const std::string fingerprint, ca_fingerprint(terms.authority.certificate));
  const auto check_with = [&](const std::string& secret) {
    return check_join_token(request.token, secret, fingerprint, terms.generation, terms.now);
  };
  const bool discovered =
      !terms.discovery_secret.current.empty() && terms.discovery_secret.verify(check_with).has_value();
  if (!discovered) HANSA_CHECK(check_with(terms.directory.secret));
  if (!is_node_id(request.node)) {
    return make_error(ErrorCode::invalid, Subject::request,
                      "a node id must have 1 to 64 characters from a-z, 0-9 and '-'");
  }
  JoinResponse out{
      .directory = terms.directory, .authority = terms.authority, .certificate = {}, .etcd_quota = terms.etcd_quota};
  const CertificateSubject subject{.node = request.node, .hosts = request.hosts};
  HANSA_TRY(out.certificate, issue_certificate(terms.authority, subject, request.public_key, terms.now));
  return out;
}

Result<void> save_join_response(io::Disk& disk, const std::string& root, const JoinResponse& answer,
                                const std::string& key) {
  HANSA_TRY(const auto before, read_cluster_directory(disk, root));
  if (before && before->cluster != answer.directory.cluster) {
    return make_error(ErrorCode::conflict, Subject::file,
                      cluster_paths(root).state +
                          " shows that this machine is in another cluster; move the directory away to join this one");
  }
  const ClusterPaths paths = cluster_paths(root);
  HANSA_CHECK(disk.make_directories(paths.directory));
  HANSA_CHECK(replace_file(disk, paths.ca, answer.authority.certificate, io::OpenMode::create));
  HANSA_CHECK(replace_file(disk, paths.ca_key, answer.authority.key, io::OpenMode::create_private));
  HANSA_CHECK(replace_file(disk, paths.key, key, io::OpenMode::create_private));
  HANSA_CHECK(replace_file(disk, paths.certificate, answer.certificate, io::OpenMode::create));
  return write_cluster_directory(disk, root, answer.directory);
}

}  // namespace hansa::pki
