// Passes token requests on to another token server (http.auth.bearer.upstreamTokenEndpoint). Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <utility>

#include "base/bytes.h"
#include "base/io/http_client.h"
#include "base/io/semaphore.h"
#include "base/result.h"
#include "extensions/bearer/exchange.h"
#include "extensions/bearer/settings.h"
#include "net/cloud/exchange.h"

namespace hansa::bearer {

inline constexpr io::Duration forward_timeout = std::chrono::milliseconds(4500);  // Includes the wait for a slot.
inline constexpr std::size_t max_forwarded_requests = 256;  // At once. One client may use a quarter.
inline constexpr std::size_t max_forwarded_response_bytes = 256 * KiB;

class UpstreamEndpoint {
 public:
  // `http` must outlive this object.
  UpstreamEndpoint(io::HttpClient& http, UpstreamSettings settings) : http_(http), settings_(std::move(settings)) {}

  // Sends the Authorization field and the parameters, with the upstream's own name as "service", and `headers`. Returns
  // the response, whatever its status. A redirect is not followed, and its Location is made absolute. `request` must
  // outlive the task.
  io::Task<Result<cloud::Response>> forward(const ExchangeRequest& request, io::HttpHeaders headers,
                                            std::string client);

 private:
  io::Task<Result<cloud::Response>> send(const ExchangeRequest& request, io::HttpHeaders headers, std::string client);

  io::HttpClient& http_;
  const UpstreamSettings settings_;
  io::PerClientSemaphore places_{"forwarded token requests of this client", max_forwarded_requests / 4};
  io::Semaphore slots_{"forwarded token requests", max_forwarded_requests};
};

}  // namespace hansa::bearer
