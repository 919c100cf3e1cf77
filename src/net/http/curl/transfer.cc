#include "net/http/curl/transfer.h"

#include <fmt/core.h>

#include <linux/sockios.h>
#include <openssl/ssl.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/mutant.h"
#include "net/http/curl/addresses.h"

namespace hansa::http::curl {
namespace {

// Below the four minutes after which some cloud load balancers forget a connection without closing it.
constexpr long max_connection_idle_seconds = 60;
constexpr int ticks_per_idle_timeout = 4;

// Sets options and remembers the first failure.
struct Options {
  template <class Value>
  void set(CURLoption option, Value value) {
    if (result == CURLE_OK) result = curl_easy_setopt(easy, option, value);
  }
  void set_blob(CURLoption option, const std::string& bytes) {
    curl_blob blob{const_cast<char*>(bytes.data()), bytes.size(), CURL_BLOB_COPY};
    if (!bytes.empty()) set(option, &blob);
  }
  CURL* easy;
  CURLcode result = CURLE_OK;
};

long whole_milliseconds(io::Duration duration) {
  return std::max<long>(1, std::chrono::ceil<std::chrono::milliseconds>(duration).count());
}

CURLcode install_trust(CURL*, void* context, void* store) {
  const long installed = SSL_CTX_set1_verify_cert_store(static_cast<SSL_CTX*>(context), store);
  return installed == 1 ? CURLE_OK : CURLE_OUT_OF_MEMORY;
}

void set_connection_options(Options& options, const io::HttpExchange& request, const Route& route) {
  options.set(CURLOPT_PROTOCOLS_STR, "http,https");
  options.set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  options.set(CURLOPT_NOSIGNAL, 1L);
  // Without this, removing a handle waits for its resolver thread, which would block the loop.
  options.set(CURLOPT_QUICK_EXIT, 1L);
  options.set(CURLOPT_CONNECTTIMEOUT_MS, whole_milliseconds(request.connect_timeout));
  options.set(CURLOPT_MAXAGE_CONN, max_connection_idle_seconds);
  options.set(CURLOPT_TCP_KEEPALIVE, 1L);
  if (!route.unix_socket.empty()) options.set(CURLOPT_UNIX_SOCKET_PATH, route.unix_socket.c_str());
  // Empty values stop libcurl from reading the environment.
  options.set(CURLOPT_PROXY, route.proxy.c_str());
  options.set(CURLOPT_NOPROXY, "");
  options.set(CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
}

void set_tls_options(Options& options, const TlsMaterial& tls) {
  options.set(CURLOPT_SSLVERSION, long{CURL_SSLVERSION_TLSv1_2});
  options.set(CURLOPT_CAINFO, static_cast<const char*>(nullptr));
  options.set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  options.set_blob(CURLOPT_SSLCERT_BLOB, tls.certificate);
  options.set_blob(CURLOPT_SSLKEY_BLOB, tls.key);
  if (!tls.trusted) {
    options.set(CURLOPT_SSL_VERIFYPEER, 0L);
    options.set(CURLOPT_SSL_VERIFYHOST, 0L);
    return;
  }
  options.set(CURLOPT_SSL_CTX_FUNCTION, &install_trust);
  options.set(CURLOPT_SSL_CTX_DATA, tls.trusted.get());
  // The store contains these already. libcurl compares this option, but not the store, before it reuses a connection
  // or a session, so the option keeps requests with different authorities apart.
  options.set_blob(CURLOPT_CAINFO_BLOB, tls.authorities);
}

void set_request_options(Options& options, const io::HttpExchange& request) {
  options.set(CURLOPT_URL, request.url.c_str());
  options.set(CURLOPT_PATH_AS_IS, 1L);
  options.set(CURLOPT_HTTP_CONTENT_DECODING, 0L);
  options.set(CURLOPT_BUFFERSIZE, long{Transfer::buffer_bytes});
  options.set(CURLOPT_UPLOAD_BUFFERSIZE, long{Transfer::buffer_bytes});
  options.set(CURLOPT_CUSTOMREQUEST, request.method.c_str());
  if (request.method == "HEAD") {
    options.set(CURLOPT_NOBODY, 1L);
  } else if (request.body_size > 0 || request.method == "PUT" || request.method == "POST" ||
             request.method == "PATCH") {
    options.set(CURLOPT_UPLOAD, 1L);  // Unlike CURLOPT_POST, this adds no Content-Type.
    options.set(CURLOPT_INFILESIZE_LARGE, static_cast<curl_off_t>(request.body_size));
  }
}

// Copies as much as fits, advances both spans and returns the count.
std::size_t move_bytes(ConstBytes& from, Bytes& to) {
  const std::size_t count = std::min(from.size(), to.size());
  std::copy_n(from.data(), count, to.data());
  from = from.subspan(count);
  to = to.subspan(count);
  return count;
}

}  // namespace

Transfer::Transfer(Multi& multi, io::HttpExchange request, Route route)
    : multi_(multi), request_(std::move(request)), route_(std::move(route)), unread_(request_.body_size) {}

Transfer::~Transfer() {
  if (easy_) multi_.remove(easy_.get());
}

Result<void> Transfer::configure(const std::vector<std::string>& header_lines) {
  decltype(easy_) easy(curl_easy_init(), curl_easy_cleanup);
  HANSA_ASSERT(easy != nullptr, "libcurl can allocate an easy handle");
  for (const std::string& line : header_lines) {
    header_list_.reset(curl_slist_append(header_list_.release(), line.c_str()));
    HANSA_ASSERT(header_list_ != nullptr, "libcurl can allocate a header");
  }
  Options options{easy.get()};
  set_connection_options(options, request_, route_);
  if (route_.tls) set_tls_options(options, *route_.tls);
  set_request_options(options, request_);
  options.set(CURLOPT_HTTPHEADER, header_list_.get());
  options.set(CURLOPT_ERRORBUFFER, detail_.data());
  options.set(CURLOPT_OPENSOCKETFUNCTION, &Transfer::on_open_socket);
  options.set(CURLOPT_PREREQFUNCTION, &Transfer::on_connected);
  options.set(CURLOPT_READFUNCTION, &Transfer::on_upload);
  options.set(CURLOPT_HEADERFUNCTION, &Transfer::on_header);
  options.set(CURLOPT_WRITEFUNCTION, &Transfer::on_download);
  for (const CURLoption data :
       {CURLOPT_OPENSOCKETDATA, CURLOPT_PREREQDATA, CURLOPT_READDATA, CURLOPT_HEADERDATA, CURLOPT_WRITEDATA}) {
    options.set(data, this);
  }
  if (options.result != CURLE_OK) return failure(ErrorCode::invalid, curl_easy_strerror(options.result));
  easy_ = std::move(easy);
  return {};
}

io::Task<Result<io::HttpAnswer>> Transfer::send(std::vector<std::string> header_lines) {
  const io::TaskContext& context = co_await io::current_context();
  if (context.cancelled()) co_return failure(ErrorCode::cancelled, "cancelled");
  HANSA_CO_RETURN_IF_ERROR(configure(header_lines));
  multi_.add(easy_.get(), *this);
  // If a server reports success before it has the whole body, the upload continues.
  while (easy_ && !rejected() && !(head_.complete && uploaded())) {
    if (unsent_.empty() && unread_ > 0) {
      co_await refill_upload();
    } else {
      co_await await_progress();
    }
  }
  request_.body.reset();
  const bool answered = rejected() || (head_.complete && (uploaded() || !error_));
  if (error_ && (!answered || error_->code == ErrorCode::cancelled)) co_return *error_;
  co_return io::HttpAnswer{
      .status = head_.status, .headers = std::move(head_.headers), .body = nullptr, .server_address = server_address_};
}

io::Task<void> Transfer::refill_upload() {
  const std::size_t capacity = std::min<std::uint64_t>(buffer_bytes, unread_);
  if (!upload_buffer_) upload_buffer_ = std::make_unique_for_overwrite<std::byte[]>(capacity);
  io::TaskContext& outer = co_await io::current_context();
  // A context of its own lets a rejection or a lost connection interrupt a slow source.
  io::TaskContext inner(outer.executor(), &outer);
  source_read_ = &inner;
  auto count = co_await request_.body->read({upload_buffer_.get(), capacity}).in(inner);
  source_read_ = nullptr;
  if (outer.cancelled()) co_return abort(failure(ErrorCode::cancelled, "cancelled"));
  if (inner.cancelled()) co_return;
  if (!count) co_return abort(std::move(count).error());
  if (*count == 0) {
    co_return abort(failure(ErrorCode::invalid, fmt::format("the request body ended {} bytes early", unread_)));
  }
  unread_ -= *count;
  unsent_ = {upload_buffer_.get(), *count};
  resume();
}

io::Task<Result<std::size_t>> Transfer::read(Bytes out) {
  const io::TaskContext& context = co_await io::current_context();
  if (context.cancelled()) {
    abort(failure(ErrorCode::cancelled, "cancelled"));
    co_return *error_;
  }
  ConstBytes waiting = ConstBytes(backlog_).subspan(backlog_read_);
  destination_ = out;
  backlog_read_ += move_bytes(waiting, destination_);
  if (waiting.empty()) {
    backlog_.clear();
    backlog_read_ = 0;
    resume();
  }
  while (easy_ && !out.empty() && destination_.size() == out.size()) co_await await_progress();
  const std::size_t count = out.size() - std::exchange(destination_, {}).size();
  if (count == 0 && error_) co_return *error_;
  co_return count;
}

// The idle timeout runs only here, so the time that the caller takes does not count.
io::Task<void> Transfer::await_progress() {
  io::Executor& executor = (co_await io::current_context()).executor();
  for (int idle_ticks = 0; idle_ticks < ticks_per_idle_timeout;) {
    io::TimerId timer = 0;
    auto wait = io::wait_for<Wake>([&](io::Completion<Wake> completion) -> io::Work {
      waiter_ = completion;
      timer = executor.start_timer(request_.idle_timeout / ticks_per_idle_timeout,
                                   [completion] { completion.complete(Wake::tick); });
      return [completion] { completion.complete(Wake::cancelled); };
    });
    const Wake reason = co_await wait;
    executor.cancel_timer(timer);
    // wake() clears waiter_. It may have run between the tick and this resumption.
    const bool woken = !std::exchange(waiter_, std::nullopt);
    if (reason == Wake::cancelled) co_return abort(failure(ErrorCode::cancelled, "cancelled"));
    if (woken) co_return;
    if (!sent_) continue;  // libcurl enforces the connect timeout.
    // On a slow link the kernel can take longer than the timeout to send what libcurl has written. That is progress.
    int queued = 0;
    ::ioctl(socket_, SIOCOUTQ, &queued);
    idle_ticks = std::exchange(unacknowledged_, queued) == queued ? idle_ticks + 1 : 0;
  }
  abort(failure(ErrorCode::timeout,
                fmt::format("the server made no progress for {} ms", whole_milliseconds(request_.idle_timeout))));
}

// Behind a proxy the address is that of the proxy, which the operator has chosen.
bool Transfer::admits_address(io::AddressClass found) {
  if (!route_.proxy.empty()) return true;
  server_address_ = found;
  if (found <= request_.deepest_address || mutant(Mutant::address_unchecked)) return true;
  forbidden_address_ = found;
  return false;
}

// libcurl's own sockets would be inherited by child processes.
curl_socket_t Transfer::on_open_socket(void* self, curlsocktype, curl_sockaddr* address) {
  if (!static_cast<Transfer*>(self)->admits_address(class_of(address->addr))) return CURL_SOCKET_BAD;
  return ::socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

int Transfer::on_connected(void* self, char* server_address, char*, int, int) {
  Transfer& transfer = *static_cast<Transfer*>(self);
  // A request with a laxer rule may have opened the connection.
  if (!transfer.admits_address(class_of(std::string(server_address)))) return CURL_PREREQFUNC_ABORT;
  // If a reused connection ends without a response, libcurl connects again to repeat the request. The server may have
  // acted on the first one, so only the caller can decide that.
  if (std::exchange(transfer.sent_, true)) return CURL_PREREQFUNC_ABORT;
  transfer.wake();
  return CURL_PREREQFUNC_OK;
}

std::size_t Transfer::on_upload(char* data, std::size_t, std::size_t size, void* self) {
  Transfer& transfer = *static_cast<Transfer*>(self);
  // After a rejection libcurl closes the connection, so the incomplete body cannot affect another request.
  if (transfer.uploaded() || transfer.rejected()) return 0;
  if (transfer.unsent_.empty()) {
    transfer.paused_ = true;
    return CURL_READFUNC_PAUSE;
  }
  transfer.wake();
  Bytes out(reinterpret_cast<std::byte*>(data), size);
  return move_bytes(transfer.unsent_, out);
}

std::size_t Transfer::on_header(char* data, std::size_t, std::size_t size, void* self) {
  Transfer& transfer = *static_cast<Transfer*>(self);
  if (!transfer.head_.add({data, size})) {
    const std::string limit = std::to_string(HeadCollector::max_bytes);
    transfer.error_ = transfer.failure(ErrorCode::disconnected, "the response headers exceed " + limit + " bytes");
    return 0;
  }
  transfer.wake();
  return size;
}

std::size_t Transfer::on_download(char* data, std::size_t, std::size_t size, void* self) {
  Transfer& transfer = *static_cast<Transfer*>(self);
  if (transfer.backlog_.size() >= buffer_bytes) {
    transfer.paused_ = true;
    return CURL_WRITEFUNC_PAUSE;
  }
  ConstBytes received = as_bytes({data, size});
  move_bytes(received, transfer.destination_);  // If there is a backlog, destination_ is empty.
  transfer.backlog_.insert(transfer.backlog_.end(), received.begin(), received.end());
  transfer.wake();
  return size;
}

void Transfer::ended(std::optional<CURLcode> result) {
  easy_.reset();
  if (!result) {
    error_ = failure(ErrorCode::cancelled, "the HTTP client was shut down");
  } else if (!error_ && !sent_ && forbidden_address_) {
    error_ = failure(ErrorCode::precondition, forbidden_address_text(*forbidden_address_));
  } else if (!error_ && (*result != CURLE_OK || !head_.complete)) {
    std::string_view detail = detail_.front() != '\0' ? detail_.data() : curl_easy_strerror(*result);
    // The last two are the results of a refused attempt to repeat the request.
    if (*result == CURLE_OK || *result == CURLE_ABORTED_BY_CALLBACK || *result == CURLE_SEND_FAIL_REWIND) {
      detail = "the server closed the connection without a response";
    }
    // libcurl quotes a malformed proxy URL, which may contain a password.
    if (!route_.proxy.empty() && detail.contains(route_.proxy)) detail = "check HTTP_PROXY and HTTPS_PROXY";
    error_ = failure(classify_failure(*result, detail, sent_), detail);
  }
  if (source_read_ != nullptr) source_read_->cancel();
  wake();
  ended_ = true;
}

void Transfer::wake() {
  if (const auto waiter = std::exchange(waiter_, std::nullopt)) waiter->complete(Wake::progress);
  if (source_read_ != nullptr && rejected()) source_read_->cancel();
}

void Transfer::resume() {
  if (!easy_ || !std::exchange(paused_, false)) return;
  // This may call on_download() with the bytes that libcurl held back.
  const CURLcode result = curl_easy_pause(easy_.get(), CURLPAUSE_CONT);
  if (result != CURLE_OK) abort(failure(ErrorCode::disconnected, curl_easy_strerror(result)));
}

void Transfer::abort(Error error) {
  if (easy_) multi_.remove(easy_.get());
  easy_.reset();
  error_ = std::move(error);
  ended_ = true;
}

Error Transfer::failure(ErrorCode code, std::string_view problem) const {
  const std::string_view way = route_.proxy.empty() ? ": " : " through the proxy: ";
  return make_error(code, "request to " + to_string(route_.origin).append(way).append(problem));
}

}  // namespace hansa::http::curl
