// Gateway serves images to trivy on a private loopback listener. A random token grants one manifest and its blobs for
// the duration of one scan. The data comes straight from the blob plane, so the registry's TLS settings, logins, pull
// policies, rate limits and download counts do not apply.
//
// Thread safety: all methods may be called from any executor. The gateway must outlive its passes and its requests.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "base/io/random.h"
#include "base/mutex.h"
#include "base/oci/manifest.h"
#include "net/http/protocol/message.h"
#include "registry/plane/blob_plane.h"

namespace hansa::scan {

// Every image has this name at the gateway, so that no output of trivy reveals a repository.
inline constexpr std::string_view gateway_repository = "image";

struct GrantedImage {
  oci::RepositoryName repository;
  std::string body;  // Of the manifest.
  oci::Manifest manifest;
};

class Gateway {
 public:
  Gateway(registry::BlobPlane& plane, io::Random& random) : plane_(plane), random_(random) {}

  // Ends its grant when it is destroyed.
  class Pass {
   public:
    Pass(Gateway& gateway, GrantedImage image);
    ~Pass();
    Pass(const Pass&) = delete;
    Pass& operator=(const Pass&) = delete;
    const std::string& token() const { return token_; }  // For the header "Authorization: Bearer".

   private:
    Gateway& gateway_;
    const std::string token_;
  };

  io::Task<http::Response> handle(http::Request& request);

 private:
  std::shared_ptr<const GrantedImage> find_grant(const http::Request& request);

  registry::BlobPlane& plane_;
  io::Random& random_;
  Mutex mutex_;
  // By the hash of the token, so that the time of a lookup says nothing about a token.
  std::map<oci::Digest, std::shared_ptr<const GrantedImage>> grants_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::scan
