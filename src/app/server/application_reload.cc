// Reloads the configuration, the passwords, the certificates and the log files of a running server.
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "app/server/application.h"
#include "app/server/cluster_settings.h"
#include "app/server/login_rules.h"

namespace hansa::server {
namespace {

// Returns whether applying `fresh` without a restart would remove all access rules, admit all clients, or lock out all
// users. The users of `fresh` may depend on its TLS settings, which a reload does not change, and a partly written file
// may lack any of these sections.
bool auth_change_needs_restart(const config::Http& now, const config::Http& fresh) {
  if (now.policy != nullptr && fresh.policy == nullptr) return true;
  config::Auth applied = now.auth;
  applied.adopt_reloadable(fresh.auth);
  if (applied.has_methods() || now.client_certificates()) return false;
  const bool had_login = now.auth.has_methods();
  return had_login && (fresh.policy == nullptr || fresh.has_login());
}

// Returns the shared settings that a reload can change. The value of an absent one is empty.
std::map<std::string, std::string> reloadable_rules(const config::Config& config) {
  auto rules = rules_of(config);
  std::map<std::string, std::string> out;
  for (const char* name :
       {"http.accessControl", "extensions.sync", "extensions.events", "policies", "cluster.replicas"})
    out[name] = rules[name];
  return out;
}

io::Task<void> update_node_rules(node::Node* node, std::map<std::string, std::string> changes) {
  node->update_rules(changes);
  co_return;
}

}  // namespace

bool Application::reload_sync(const config::Sync& sync) {
  if (const auto configured = mirroring_->configure(sync); !configured) {
    log_.error("failed to reload the sync settings; keeping the previous ones",
               {{"error", configured.error().message}});
    return false;
  }
  config_.sync = sync;
  mirroring_->apply(*node_);
  return true;
}

void Application::watch_files() {
  watch_->add({config_.file});
  watch_->add(config_.referenced_files);
  watch_->add(config_.http.auth.watched_files());
  if (config_.http.tls) {
    watch_->add({config_.http.tls->certificate, config_.http.tls->key, config_.http.tls->client_ca});
  }
}

void Application::reload() {
  static_cast<void>(watch_->rescan());  // Record the file states first, so that a change during the reload is detected.
  bool all_read = true;
  if (!config_.file.empty()) {
    auto fresh = config::load(config_.file);
    all_read = fresh.has_value();
    if (!fresh) {
      log_.error("failed to reload the configuration; keeping the previous one", {{"error", fresh.error().message}});
    } else {
      std::vector<std::string_view> held;  // The sections that this reload leaves alone, although it could change them.
      if (auth_change_needs_restart(config_.http, fresh->http)) {
        log_.error(
            "the new authentication settings need a restart; keeping the previous users and permissions, because a "
            "partial change could grant too much access or lock out all users",
            {{"path", config_.file}});
        held = {"http.accessControl", "http.auth", "http.realm"};
      } else {
        config_.http.policy = fresh->http.policy;
        config_.http.realm = fresh->http.realm;
        config_.http.auth.adopt_reloadable(fresh->http.auth);
      }
      hydration_.update(fresh->storage);
      config_.cluster.placement.replicas = fresh->cluster.placement.replicas;
      config_.referenced_files = fresh->referenced_files;
      config_.log_level = fresh->log_level;
      log_.set_level(config_.log_level);
      all_read = reload_sync(fresh->sync);
      if (extensions_->reload(*fresh)) {
        config_.events = fresh->events;
      } else {
        all_read = false;
      }
      config_.policy = *policies_.get();
      if (config_.policy.canonical != fresh->policy.canonical) {
        held.insert(held.end(), {"extensions.policy", "extensions.lint", "storage.maxRepos", "storage.maxRepoBytes",
                                 "storage.subPaths"});
      }
      config_report_.log_reload(*fresh, held);
      io::asio::run_and_wait(loops_->executor(0), update_node_rules(node_.get(), reloadable_rules(config_)));
    }
  }
  watch_files();  // The password file may have a new path. Watch it before reading it.
  if (const auto configured = logins_->configure(config_)) {
    io::asio::run_and_wait(loops_->executor(0), update_node_rules(node_.get(), login_rules_of(config_.http)));
    search_.configure(config_);
    mirroring_->set_access(config_.http);
  } else {
    all_read = false;
    log_.error("failed to reload the authentication settings; keeping the previous users",
               {{"error", configured.error().message}});
  }
  if (config_.http.tls) {
    const auto reloaded = server_->reload_tls();
    if (reloaded) {
      record_certificates();
    } else {
      all_read = false;
      log_.error("failed to reload the TLS certificate; keeping the previous one",
                 {{"error", reloaded.error().message}});
    }
  }
  if (all_read) log_.info("loaded new configuration settings", {{"path", config_.file}});
}

void Application::reopen_logs() {
  for (ServerLog* log : {&log_, audit_.get()}) {
    if (log == nullptr) continue;
    if (const auto reopened = log->reopen(); !reopened) {
      log_.error("failed to reopen the log file", {{"error", reopened.error().message}});
    }
  }
}

}  // namespace hansa::server
