// Extensions owns the optional features of the server and calls each of them in turn. See extension.h for the methods.
//
// Thread safety: use it on the main thread only.
#pragma once

#include <memory>
#include <vector>

#include "app/server/extension.h"
#include "extensions/trust/verifier.h"

namespace hansa::server {

class CacheExtension;
class TrustExtension;

class Extensions {
 public:
  explicit Extensions(ExtensionPorts ports);
  ~Extensions();

  Result<void> start(const config::Config& config);
  // Logs each error and goes on with the next extension. Returns false if there was one.
  bool reload(const config::Config& fresh);
  admin::Verbs admin_verbs();
  std::vector<api::Route> routes();
  void add_metrics(metrics::Registry& registry);
  void stop();

  trust::Verifier* verifier();  // Returns null unless signatures are verified. Call it after start().
  CacheExtension& caches() { return *caches_; }

 private:
  // Constructs an extension from the ports and `arguments`, and appends it.
  template <class T, class... Arguments>
  T& add(Arguments&... arguments) {
    auto extension = std::make_unique<T>(ports_, arguments...);
    T& added = *extension;
    all_.push_back(std::move(extension));
    return added;
  }

  ExtensionPorts ports_;
  std::vector<std::unique_ptr<Extension>> all_;
  CacheExtension* caches_ = nullptr;
  TrustExtension* trust_ = nullptr;
};

}  // namespace hansa::server
