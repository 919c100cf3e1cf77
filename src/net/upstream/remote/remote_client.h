// Creates the upstream::Client that speaks the distribution protocol over HTTP. See docs/design/upstream.md.
#pragma once

#include <memory>
#include <string>

#include "base/result.h"
#include "net/cloud/driver_ports.h"
#include "net/upstream/client.h"
#include "net/upstream/settings.h"

namespace hansa::upstream::remote {

// The `rate_limit_wait` of a caller that has no other source for the content.
inline constexpr io::Duration max_rate_limit_wait = std::chrono::minutes(10);

// Checks the settings without any I/O. Fails with ErrorCode::invalid and a message that names the key.
Result<void> check_settings(const Settings& settings);

// Returns what Client::name() will return for a first URL: its host and port, or "docker.io" for any name of Docker
// Hub. Fails with ErrorCode::invalid.
Result<std::string> name_of(const std::string& url);

// Includes check_settings(). Blocks while it reads certDir and the files of the credentials, and makes no request.
// Fails with ErrorCode::invalid. The references in `ports` must outlive the client. A background call waits
// for a rate limit for `rate_limit_wait` before its attempts count as retries.
Result<std::shared_ptr<Client>> make_client(const cloud::DriverPorts& ports, const Settings& settings,
                                            io::Duration rate_limit_wait = {});

}  // namespace hansa::upstream::remote
