#include "extensions/scan/gateway.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "store/blob/store.h"

namespace hansa::scan {
namespace {

constexpr std::size_t token_bytes = 32;

oci::Digest hash_of_token(std::string_view token) {
  return oci::Digest::compute(oci::Algorithm::sha256, as_bytes(token));
}

http::Response gateway_response(int status, http::Body body = {}) {
  http::Response response;
  response.status = status;
  response.body = std::move(body);
  return response;
}

}  // namespace

Gateway::Pass::Pass(Gateway& gateway, GrantedImage image)
    : gateway_(gateway), token_(gateway.random_.hex(token_bytes)) {
  const MutexLock lock(gateway_.mutex_);
  gateway_.grants_.emplace(hash_of_token(token_), std::make_shared<const GrantedImage>(std::move(image)));
}

Gateway::Pass::~Pass() {
  const MutexLock lock(gateway_.mutex_);
  gateway_.grants_.erase(hash_of_token(token_));
}

std::shared_ptr<const GrantedImage> Gateway::find_grant(const http::Request& request) {
  constexpr std::string_view scheme = "Bearer ";
  const std::string_view field = request.headers.get("Authorization").value_or("");
  if (!field.starts_with(scheme)) return nullptr;
  const MutexLock lock(mutex_);
  const auto found = grants_.find(hash_of_token(field.substr(scheme.size())));
  return found == grants_.end() ? nullptr : found->second;
}

io::Task<http::Response> Gateway::handle(http::Request& request) {
  if (request.method != http::Method::get) co_return gateway_response(403);
  if (request.path() == "/v2/") co_return gateway_response(200);
  const auto image = find_grant(request);
  if (!image) co_return gateway_response(403);
  const std::vector<std::string>& path = request.segments;
  if (path.size() != 4 || path[0] != "v2" || path[1] != gateway_repository) co_return gateway_response(404);
  if (path[2] == "manifests") {  // The client checks the digest.
    http::Response response = gateway_response(200, image->body);
    response.headers.add("Content-Type", image->manifest.media_type);
    co_return response;
  }
  const auto digest = oci::Digest::parse(path[3]);
  const auto& blobs = image->manifest.blobs;
  if (path[2] != "blobs" || !digest || std::ranges::count(blobs, *digest, &oci::Descriptor::digest) == 0) {
    co_return gateway_response(404);
  }
  const auto reader = co_await plane_.open(image->repository, *digest);
  if (!reader) co_return gateway_response(503, std::string("the data of the blob is unavailable"));
  co_return gateway_response(200, http::StreamBody{std::make_shared<blob::ReaderBody>(*reader, 0), (*reader)->size()});
}

}  // namespace hansa::scan
