// Imports the keys and certificates that zot would have used with the same configuration.
#pragma once

#include "app/server/extension.h"
#include "extensions/trust/key_store.h"
#include "host/config/config.h"

namespace hansa::server {

// Reads zot's directories at every start, and AWS Secrets Manager until that has succeeded once. A failure is only
// logged, because a missing key trusts nothing, and the next start tries again. Call it on the main thread.
void import_zot_trust(const ExtensionPorts& ports, const config::Config& config, trust::KeyStore& keys);

}  // namespace hansa::server
