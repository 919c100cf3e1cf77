// Authenticator supplies the Authorization headers for the requests to one URL of an upstream. It remembers the
// challenges, so that later requests succeed at once, and keeps one token for each scope. Concurrent requests share
// one call to the token service.
//
// The login is used only for the configured origin and the token service that it names. A server that is reached by a
// redirect gets at most an anonymous token from its own token service.
//
// Thread safety: may be used from any executor.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "net/cloud/driver_ports.h"
#include "net/upstream/credentials/provider.h"
#include "net/upstream/remote/challenge.h"
#include "net/upstream/remote/transport.h"

namespace hansa::upstream::remote {

class Authenticator {
  struct Token;

 public:
  static constexpr std::size_t max_scopes = 1024;  // Beyond this, the least recently used token is dropped.

  // The server and the resource that a request is for.
  struct Audience {
    Url url;
    std::string scope;  // Such as "repository:library/alpine:pull".
    bool trusted = true;
  };

  struct Grant {
    std::string header;  // Empty if the request is anonymous.
    std::optional<Challenge> challenge;
    bool has_login = false;
    bool is_new = false;  // The token was requested for this grant.
    std::shared_ptr<Token> token;
  };

  // The references must outlive this object.
  Authenticator(const cloud::DriverPorts& ports, const Transport& transport, credentials::Provider& provider,
                cloud::Endpoint registry);

  // Answers `challenge` or, without one, the challenge that the server is expected to make. Fails with
  // ErrorCode::denied if the token service refuses, and otherwise with a transient error or ErrorCode::cancelled.
  io::Task<Result<Grant>> authorize(Audience audience, std::optional<Challenge> challenge);
  // Reports that the server has refused a grant.
  void discard(const Audience& audience, const Grant& grant);

 private:
  std::optional<Challenge> expected_challenge(const Audience& audience);
  void remember(const Audience& audience, const Challenge& challenge);
  Result<Grant> find_token(const Audience& audience, Grant grant, credentials::Login login);
  void forget(const Audience& audience, const std::shared_ptr<Token>& token, bool also_challenge);

  const cloud::DriverPorts& ports_;
  const Transport& transport_;
  credentials::Provider& provider_;
  const cloud::Endpoint registry_;

  struct Entry {
    std::shared_ptr<Token> token;
    io::MonotonicTime used;
  };
  Mutex mutex_;
  std::map<std::string, Entry> entries_ HANSA_GUARDED_BY(mutex_);
  // The last challenge of the configured origin, if it can be applied to other scopes.
  std::optional<Challenge> usual_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::upstream::remote
