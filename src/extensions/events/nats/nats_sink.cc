#include "extensions/events/nats/nats_sink.h"

#include <nats/nats.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <ranges>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/io/asio/worker_pool.h"
#include "base/io/wait.h"
#include "base/mutex.h"

namespace hansa::events::nats {
namespace {

// libnats cannot interrupt a connection attempt or a write, and both delay a shutdown.
constexpr io::Duration max_uninterruptible_wait = std::chrono::seconds(5);

using Options = std::unique_ptr<natsOptions, decltype(&natsOptions_Destroy)>;
using Message = std::unique_ptr<natsMsg, decltype(&natsMsg_Destroy)>;
using Connection = std::shared_ptr<natsConnection>;

std::int64_t whole_milliseconds(io::Duration duration) {
  return std::chrono::ceil<std::chrono::milliseconds>(duration).count();
}

// The library's detailed messages may quote the address with its password, so only those about TLS are passed on.
Result<void> check(natsStatus status, std::string_view action) {
  if (status == NATS_OK) return {};
  const char* detail = status == NATS_SSL_ERROR ? nats_GetLastError(nullptr) : nullptr;
  return make_error(
      status == NATS_MAX_PAYLOAD ? ErrorCode::too_large : ErrorCode::unavailable,
      "failed to " + std::string(action) + ": " + (detail != nullptr ? detail : natsStatus_GetText(status)));
}

Result<void> set_servers(natsOptions* options, const std::string& address) {
  std::vector<std::string> urls;
  for (const auto url : std::views::split(address, ',')) urls.emplace_back(std::string_view(url));
  std::vector<const char*> pointers;
  for (const std::string& url : urls) pointers.push_back(url.c_str());
  return check(natsOptions_SetServers(options, pointers.data(), static_cast<int>(pointers.size())), "set the address");
}

Result<void> set_login(natsOptions* options, const SinkSettings& settings) {
  natsStatus status = NATS_OK;
  if (!settings.credentials_file.empty()) {
    status = natsOptions_SetUserCredentialsFromFiles(options, settings.credentials_file.c_str(), nullptr);
  } else if (!settings.username.empty()) {
    status = natsOptions_SetUserInfo(options, settings.username.c_str(), settings.password.c_str());
  } else if (!settings.token.empty()) {
    status = natsOptions_SetToken(options, settings.token.c_str());
  }
  return check(status, "set the credentials");
}

Result<void> set_tls(natsOptions* options, const SinkSettings& settings) {
  if (!settings.ca_file.empty()) {
    HANSA_RETURN_IF_ERROR(
        check(natsOptions_LoadCATrustedCertificates(options, settings.ca_file.c_str()), "load caCertFile"));
  }
  if (!settings.certificate_file.empty()) {
    HANSA_RETURN_IF_ERROR(
        check(natsOptions_LoadCertificatesChain(options, settings.certificate_file.c_str(), settings.key_file.c_str()),
              "load certFile and keyFile"));
  }
  // libnats ignores the scheme, and would send the credentials in plain text to a server that offers no TLS.
  const bool secure =
      settings.address.contains("tls://") || !settings.ca_file.empty() || !settings.certificate_file.empty();
  return secure ? check(natsOptions_SetSecure(options, true), "require TLS") : Result<void>{};
}

Result<Connection> connect(const SinkSettings& settings) {
  natsOptions* created = nullptr;
  HANSA_RETURN_IF_ERROR(check(natsOptions_Create(&created), "start the NATS client"));
  const Options options(created, &natsOptions_Destroy);
  HANSA_RETURN_IF_ERROR(set_servers(created, settings.address));
  HANSA_RETURN_IF_ERROR(set_login(created, settings));
  HANSA_RETURN_IF_ERROR(set_tls(created, settings));
  const std::int64_t limit = whole_milliseconds(std::min(settings.timeout, max_uninterruptible_wait));
  // The default handler prints. The sink reconnects by itself, because the library would buffer events meanwhile.
  const natsErrHandler ignore = [](natsConnection*, natsSubscription*, natsStatus, void*) {};
  for (const natsStatus status :
       {natsOptions_SetName(created, "hansa"), natsOptions_SetTimeout(created, limit),
        natsOptions_SetWriteDeadline(created, limit), natsOptions_SetAllowReconnect(created, false),
        natsOptions_SetSendAsap(created, true), natsOptions_SetErrorHandler(created, ignore, nullptr)}) {
    HANSA_RETURN_IF_ERROR(check(status, "configure the NATS client"));
  }
  natsConnection* connection = nullptr;
  HANSA_RETURN_IF_ERROR(check(natsConnection_Connect(&connection, created), "connect to NATS"));
  return Connection(connection, &natsConnection_Destroy);
}

Result<void> publish(natsConnection* connection, const SinkSettings& settings, const CloudEvent& event) {
  const std::string body = format_structured(event);
  natsMsg* created = nullptr;
  HANSA_RETURN_IF_ERROR(
      check(natsMsg_Create(&created, settings.channel.c_str(), nullptr, body.data(), static_cast<int>(body.size())),
            "create a message"));
  const Message message(created, &natsMsg_Destroy);
  if (natsConnection_HasHeaderSupport(connection) == NATS_OK) {  // JetStream discards duplicates by this header.
    HANSA_RETURN_IF_ERROR(check(natsMsgHeader_Set(created, "Nats-Msg-Id", event.id.c_str()), "create a message"));
  }
  HANSA_RETURN_IF_ERROR(check(natsConnection_PublishMsg(connection, created), "publish"));
  HANSA_RETURN_IF_ERROR(
      check(natsConnection_FlushTimeout(connection, whole_milliseconds(settings.timeout)), "publish"));
  // A server that forbids the subject reports that before it answers the PING, and the flush succeeds all the same.
  const char* text = nullptr;
  return check(natsConnection_GetLastError(connection, &text), "publish");
}

class NatsSink final : public Sink {
 public:
  explicit NatsSink(SinkSettings settings) : settings_(std::move(settings)) {}
  ~NatsSink() override {
    stopping_ = true;
    if (const Connection open = connection()) natsConnection_Close(open.get());  // Ends a flush at once.
    thread_.stop();
  }

  io::Task<Result<void>> send(CloudEvent event) override {
    auto sent = io::wait_for<Result<void>>([&](io::Completion<Result<void>> completion) -> io::Work {
      thread_.submit([this, event = std::move(event), completion] { completion.complete(send_now(event)); });
      return [completion] { completion.complete(make_error(ErrorCode::cancelled, "cancelled while publishing")); };
    });
    co_return co_await sent;
  }

 private:
  Connection connection() {
    const MutexLock lock(mutex_);
    return connection_;
  }
  void set_connection(Connection connection) {
    const MutexLock lock(mutex_);
    connection_.swap(connection);
  }

  Result<void> send_now(const CloudEvent& event) {
    Connection open = connection();
    if (!open || natsConnection_IsClosed(open.get())) {
      HANSA_TRY(open, connect(settings_));
      set_connection(open);
    }
    if (stopping_) return make_error(ErrorCode::cancelled, "the sink is closed");
    auto published = publish(open.get(), settings_, event);
    if (!published) set_connection(nullptr);  // A connection never forgets its last error.
    return published;
  }

  const SinkSettings settings_;
  std::atomic<bool> stopping_ = false;
  Mutex mutex_;
  Connection connection_ HANSA_GUARDED_BY(mutex_);
  io::asio::WorkerPool thread_{"nats", 1};
};

}  // namespace

std::unique_ptr<Sink> make_nats_sink(SinkSettings settings) {
  return std::make_unique<NatsSink>(std::move(settings));
}

}  // namespace hansa::events::nats
