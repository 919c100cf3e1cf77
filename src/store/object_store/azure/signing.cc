#include "store/object_store/azure/signing.h"

#include <algorithm>

#include "base/crypto/base64.h"
#include "base/crypto/mac.h"
#include "net/cloud/timestamp.h"

namespace hansa::object_store::azure {

std::string shared_key_authorization(const std::string& account, const std::string& key,
                                     const io::HttpExchange& request, const std::string& path, cloud::Query query) {
  const auto line = [&request](const char* name) {
    return std::string(io::find_header(request.headers, name).value_or("")) + "\n";
  };
  std::string text = request.method + "\n" + line("Content-Encoding") + line("Content-Language") +
                     (request.body_size == 0 ? "" : std::to_string(request.body_size)) + "\n";
  for (const char* name : {"Content-MD5", "Content-Type", "Date", "If-Modified-Since", "If-Match", "If-None-Match",
                           "If-Unmodified-Since", "Range"}) {
    text += line(name);
  }
  io::HttpHeaders headers = request.headers;
  std::ranges::sort(headers);
  for (const auto& [name, value] : headers) {
    if (name.starts_with("x-ms-")) text += name + ":" + value + "\n";
  }
  text += "/" + account + path;
  std::ranges::sort(query);
  for (const auto& [name, value] : query) text += "\n" + name + ":" + value;
  return "SharedKey " + account + ":" + crypto::base64_encode(crypto::hmac_sha256(key, text));
}

std::string read_signature(const SasKey& key, const std::string& blob, io::WallTime start, io::WallTime end,
                           bool https_only) {
  const std::string from = cloud::format_rfc3339(start);
  const std::string until = cloud::format_rfc3339(end);
  const std::string protocols = https_only ? "https" : "https,http";
  std::string text = "r\n" + from + "\n" + until + "\n/blob/" + blob + "\n";
  for (const auto& [name, value] : key.delegation) text += value + "\n";
  // The empty fields are the stored policy of a service SAS, or the two object ids and the correlation id of a user
  // delegation SAS; then the IP range; and at the end the snapshot, the encryption scope and five response headers.
  text += key.delegation.empty() ? "\n" : "\n\n\n";
  text += "\n" + protocols + "\n" + api_version + "\nb\n\n\n\n\n\n\n";

  cloud::Query query = {{"sv", api_version}, {"sr", "b"}, {"sp", "r"}, {"st", from}, {"se", until}, {"spr", protocols}};
  query.insert(query.end(), key.delegation.begin(), key.delegation.end());
  query.emplace_back("sig", crypto::base64_encode(crypto::hmac_sha256(key.bytes, text)));
  return cloud::encode_query(query);
}

}  // namespace hansa::object_store::azure
