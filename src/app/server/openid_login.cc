#include "app/server/openid_login.h"

#include <string>
#include <string_view>
#include <utility>

#include "base/io/asio/posix_disk.h"
#include "extensions/openid/api/routes.h"
#include "host/config/secret_file.h"
#include "net/cloud/exchange.h"
#include "net/http/curl/client.h"

namespace hansa::server {
namespace {

std::string secret_field(const config::Value& file, std::string_view name) {
  const config::Value* field = file.find(name);
  return field != nullptr && field->scalar() ? field->text : std::string();
}

Result<void> read_client_credentials(openid::ProviderSettings& settings) {
  HANSA_TRY(const config::Value file, config::load_secret_file(settings.credentials_file));
  settings.client_id = secret_field(file, "clientid");
  settings.client_secret = secret_field(file, "clientsecret");
  if (!settings.client_id.empty()) return {};
  return make_error(ErrorCode::invalid, Subject::config, settings.credentials_file + " has no \"clientid\"");
}

// The file has the form in which ZITADEL exports the key of an application.
Result<openid::ClientKey> read_client_key(const std::string& path) {
  HANSA_TRY(const config::Value file, config::load_secret_file(path));
  return openid::ClientKey::make(secret_field(file, "keyId"), secret_field(file, "key"));
}

// Without http.externalUrl, zot uses the listening address, and its users have registered that with their providers.
std::string login_base_url(const config::Http& http) {
  if (!http.external_url.empty()) return http.external_url;
  const std::string host = http.address.contains(':') ? "[" + http.address + "]" : http.address;
  return (http.tls ? "https://" : "http://") + host + ":" + std::to_string(http.port);
}

io::Task<std::string> provider_logout_url(std::shared_ptr<openid::RelyingParty> party, std::string provider) {
  co_return co_await party->end_session_url(std::move(provider));
}

io::Task<Result<auth::ProviderAnswer>> ask_through(std::shared_ptr<openid::RelyingParty> party, std::string provider,
                                                   std::string refresh_token) {
  if (party == nullptr) co_return make_error(ErrorCode::unavailable, "the providers are not loaded yet");
  co_return co_await party->confirm(std::move(provider), std::move(refresh_token));
}

}  // namespace

Result<std::vector<openid::Registration>> read_openid_registrations(const openid::Settings& settings) {
  std::vector<openid::Registration> registrations;
  for (const openid::ProviderSettings& provider : settings.providers) {
    const std::string section = "http.auth.openid.providers." + provider.key;
    openid::Registration& registration = registrations.emplace_back(openid::Registration{.settings = provider});
    if (!provider.credentials_file.empty()) {
      auto read = read_client_credentials(registration.settings);
      if (!read) return std::move(read).error().with_context(section + ".credentialsFile");
    }
    if (!provider.ca_file.empty()) {
      auto text = cloud::read_credential_file_now(*io::asio::posix_disk(), provider.ca_file);
      if (!text) return std::move(text).error().with_context(section + ".certificateAuthorityFile");
    }
    if (!provider.key_file.empty()) {
      auto key = read_client_key(provider.key_file);
      if (!key) return std::move(key).error().with_context(section + ".keypath");
      registration.key = std::move(*key);
    }
  }
  return registrations;
}

Result<void> OpenidLogin::configure(const config::Config& config, auth::AuthSettings& settings) {
  const openid::Settings& wanted = config.http.auth.openid;
  if (wanted.providers.empty() && !http_) return {};
  HANSA_TRY(auto registrations, read_openid_registrations(wanted));
  if (!http_) {
    http_ = http::curl::make_client(ports_.loops);
    has_login_page_ = config.extensions.ui;
    accounts_.set_end_session_url(
        [this](std::string provider) { return provider_logout_url(party(), std::move(provider)); });
    accounts_.set_ask_provider([this](std::string provider, std::string token) {
      return ask_through(party(), std::move(provider), std::move(token));
    });
  }
  next_party_ = std::make_shared<openid::RelyingParty>(
      openid::Ports{.http = *http_, .clock = ports_.clock, .random = ports_.random, .log = ports_.log},
      settings.signing_keys,
      openid::PartyOptions{.base_url = login_base_url(config.http),
                           .providers = std::move(registrations),
                           .callback_origins = wanted.callback_origins});
  return {};
}

void OpenidLogin::commit() {
  const MutexLock lock(mutex_);
  party_ = std::move(next_party_);
}

std::vector<api::Route> OpenidLogin::routes() {
  if (!http_) return {};
  return api::openid_routes({.party = [this] { return party(); },
                             .names = [this] { return accounts_.names(); },
                             .sessions = accounts_.browser_sessions(),
                             .catalog = ports_.node.accounts().catalog(),
                             .audit = ports_.audit,
                             .has_login_page = has_login_page_});
}

std::shared_ptr<openid::RelyingParty> OpenidLogin::party() const {
  const MutexLock lock(mutex_);
  return party_;
}

}  // namespace hansa::server
