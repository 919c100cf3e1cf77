#include "host/config/storage_driver.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <ranges>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/json.h"

namespace hansa::config {
namespace {

using object_store::AzureSettings;
using object_store::GcsSettings;
using object_store::S3Settings;

// The limits of S3 for each part but the last.
constexpr std::uint64_t min_chunk_size = 5 * MiB;
constexpr std::uint64_t max_chunk_size = 5 * GiB;
constexpr std::uint64_t gcs_chunk_unit = 256 * KiB;
// Leaves space in a key of 1,024 bytes for the prefix twice, a repository name and a digest.
constexpr std::size_t max_root_length = 256;

bool has_control_character(std::string_view text) {
  return std::ranges::any_of(text, [](unsigned char c) { return c < ' ' || c == 0x7f; });
}

// Returns the text of a key that is sent in a request header.
std::string read_header_text(const Section& in, std::string_view key) {
  std::string value = in.text(key);
  if (has_control_character(value)) in.error(key, "contains a line break or another control character; remove it");
  return value;
}

// Returns rootdirectory as a prefix of keys.
std::string read_key_prefix(const Section& in, std::string_view fallback) {
  const std::string text = read_header_text(in, "rootdirectory");
  std::string prefix;
  for (const auto part : std::views::split(text, '/')) {
    const std::string_view name(part);
    if (name == "." || name == "..") in.error("rootdirectory", "must not contain the components . and ..");
    if (!name.empty()) prefix += std::string(name) + "/";
  }
  if (prefix.size() > max_root_length) {
    in.error("rootdirectory", fmt::format("may have at most {} characters", max_root_length));
  }
  return prefix.empty() ? std::string(fallback) : prefix;
}

std::uint64_t read_chunk_size(const Section& in, std::uint64_t least, std::uint64_t unit) {
  if (!in.has("chunksize")) return object_store::default_part_size;
  const auto size = static_cast<std::uint64_t>(std::max<std::int64_t>(in.integer("chunksize"), 0));
  if (size >= least && size <= max_chunk_size && size % unit == 0) return std::max(size, min_chunk_size);
  const std::string multiple = unit == 1 ? "" : fmt::format(" and a multiple of {}", unit);
  in.error("chunksize",
           fmt::format("must be {} to {} bytes{}, not {}", least, max_chunk_size, multiple, in.text("chunksize")));
  return object_store::default_part_size;
}

std::string read_bucket_name(const Section& in, std::string_view key) {
  in.required(key, "set it to the name of an existing " + std::string(key));
  return in.plain_name(key);
}

void read_s3_keys(const Section& in, S3Settings& out) {
  out.access_key = read_header_text(in, "accesskey");
  out.secret_key = read_header_text(in, "secretkey");
  out.session_token = read_header_text(in, "sessiontoken");
  if (out.access_key.empty() != out.secret_key.empty()) {
    in.error(out.access_key.empty() ? "accesskey" : "secretkey",
             "is missing; set both accesskey and secretkey, or neither to use the AWS credential chain");
  } else if (out.access_key.empty() && !out.session_token.empty()) {
    in.error("sessiontoken", "needs accesskey and secretkey");
  }
}

std::string read_redirect_endpoint(const Section& in) {
  std::string url = in.endpoint("redirectendpoint");
  const std::size_t scheme_end = url.find("://");
  if (!url.empty() && (scheme_end == std::string::npos || url.find('/', scheme_end + 3) != std::string::npos)) {
    in.error("redirectendpoint", "must be a URL like https://host[:port], with a scheme and without a path");
  }
  return url;
}

S3Settings read_s3(const Section& in) {
  S3Settings out;
  out.bucket = read_bucket_name(in, "bucket");
  out.endpoint = in.endpoint("regionendpoint");
  out.redirect_endpoint = read_redirect_endpoint(in);
  out.region = in.plain_name("region");
  read_s3_keys(in, out);
  out.path_style = in.has("forcepathstyle") ? in.flag("forcepathstyle") : !out.endpoint.empty();
  out.secure = in.flag("secure");
  out.skip_verify = in.flag("skipverify");
  if (!in.flag("v4auth")) in.error("v4auth", "must be true, because Signature Version 2 is obsolete; remove it");
  out.encrypt = in.flag("encrypt");
  out.kms_key_id = read_header_text(in, "keyid");
  out.storage_class = in.one_of("storageclass", {"STANDARD", "NONE", "REDUCED_REDUNDANCY", "STANDARD_IA", "ONEZONE_IA",
                                                 "INTELLIGENT_TIERING", "OUTPOSTS", "GLACIER_IR", "EXPRESS_ONEZONE"});
  out.object_acl = in.one_of("objectacl", {"private", "public-read", "public-read-write", "authenticated-read",
                                           "aws-exec-read", "bucket-owner-read", "bucket-owner-full-control"});
  out.dual_stack = in.flag("usedualstack");
  out.accelerate = in.flag("accelerate");
  out.fips = in.flag("usefipsendpoint");
  // YAML writers turn an unquoted "off" into false.
  const std::string level = lower(in.text("loglevel"));
  out.log_requests = level.starts_with("debug");
  if (!out.log_requests && level != "off" && level != "false" && !level.empty()) {
    in.error("loglevel", "must be off or debug, not \"" + level + "\"");
  }
  return out;
}

// Returns the fields of "credentials". An error never quotes the value, which may be a key.
const std::vector<Value::Field>* read_credential_fields(const Section& in) {
  const Value* value = in.find("credentials");
  if (value == nullptr) return nullptr;
  const auto is_single = [](const Value::Field& field) {
    return field.value.scalar() || field.value.kind == Value::Kind::null;
  };
  if (value->kind == Value::Kind::map && std::ranges::all_of(value->fields, is_single)) return &value->fields;
  in.error("credentials", "must be an object whose values are strings");
  return nullptr;
}

GcsSettings read_gcs(const Section& in) {
  GcsSettings out;
  out.bucket = read_bucket_name(in, "bucket");
  out.endpoint = in.endpoint("endpoint");
  out.key_file = in.text("keyfile");
  const auto* fields = read_credential_fields(in);
  if (fields == nullptr) return out;
  if (!out.key_file.empty()) {
    in.warn("credentials", "has no effect while keyfile is set");
    return out;
  }
  Json key = Json::object();
  for (const auto& [name, value] : *fields) key[lower(name)] = value.text;
  out.credentials = format_json(key);
  return out;
}

// Returns credentials.type.
std::string read_azure_credentials(const Section& in, AzureSettings& out) {
  const auto* fields = read_credential_fields(in);
  if (fields == nullptr) return {};
  std::string type;
  for (const auto& [name, value] : *fields) {
    const std::string key = lower(name);
    if (key == "type") {
      type = value.text;
    } else if (key == "clientid") {
      out.client_id = value.text;
    } else if (key == "tenantid") {
      out.tenant_id = value.text;
    } else if (key == "secret") {
      out.client_secret = value.text;
    } else {
      const std::string near = nearest(name, {"type", "clientid", "tenantid", "secret"});
      in.error("credentials." + name, near.empty() ? "unknown key; valid keys here are: clientid secret tenantid type"
                                                   : "unknown key; did you mean \"" + near + "\"?");
    }
  }
  return type;
}

AzureSettings read_azure(const Section& in) {
  AzureSettings out;
  in.required("accountname", "set it to the name of the storage account");
  out.account = in.plain_name("accountname");
  out.container = read_bucket_name(in, "container");
  out.account_key = in.text("accountkey");
  out.connection_string = in.text("connectionstring");
  out.realm = in.plain_name("realm");
  if (out.realm.empty()) out.realm = AzureSettings{}.realm;
  out.service_url = in.endpoint("serviceurl");
  if (in.flag("skipverify")) {
    in.error("skipverify", "is not supported for azure; add the server's CA to the system's certificates instead");
  }
  const std::string type = read_azure_credentials(in, out);
  const bool has_key = !out.account_key.empty() || !out.connection_string.empty();
  if (type == "shared_key" || (type.empty() && has_key)) {
    out.credentials = AzureSettings::Credentials::shared_key;
    if (!has_key) in.error("accountkey", "is missing; the credentials of type shared_key need it or connectionstring");
  } else if (type == "client_secret") {
    out.credentials = AzureSettings::Credentials::client_secret;
    if (out.client_id.empty() || out.tenant_id.empty() || out.client_secret.empty()) {
      in.error("credentials", "needs clientid, tenantid and secret for the type client_secret");
    }
  } else if (!type.empty() && type != "default_credentials") {
    in.error("credentials.type", "must be shared_key, client_secret or default_credentials, not \"" + type + "\"");
  }
  return out;
}

// Returns a text that is equal for two stores in the same bucket.
std::string bucket_identity(const object_store::Settings& settings) {
  if (const auto* s3 = std::get_if<S3Settings>(&settings.driver)) return "s3/" + s3->bucket;
  if (const auto* gcs = std::get_if<GcsSettings>(&settings.driver)) return "gcs/" + gcs->bucket;
  const auto& azure = std::get<AzureSettings>(settings.driver);
  return "azure/" + azure.account + "/" + azure.container;
}

}  // namespace

std::optional<object_store::Settings> read_storage_driver(const Section& in) {
  if (!in.has("storage.storageDriver")) return std::nullopt;
  const Section section = in.object("storage.storageDriver");
  const std::string name = section.one_of("name", {"s3", "gcs", "azure"});
  if (name.empty()) return std::nullopt;
  section.check_keys_of(name);
  object_store::Settings out;
  out.root = read_key_prefix(section, name == "s3" ? "" : "zot/");
  out.user_agent = read_header_text(section, "useragent");
  if (name == "s3") {
    out.driver = read_s3(section);
    out.part_size = read_chunk_size(section, min_chunk_size, 1);
  } else if (name == "gcs") {
    out.driver = read_gcs(section);
    out.part_size = read_chunk_size(section, gcs_chunk_unit, gcs_chunk_unit);
  } else {
    out.driver = read_azure(section);
  }
  return out;
}

bool stores_overlap(const object_store::Settings& a, const object_store::Settings& b) {
  return bucket_identity(a) == bucket_identity(b) && (a.root.starts_with(b.root) || b.root.starts_with(a.root));
}

}  // namespace hansa::config
