#include "net/http/curl/multi.h"

#include <algorithm>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <chrono>

#include "base/assert.h"
#include "base/io/asio/native.h"

namespace hansa::http::curl {

// A socket that libcurl owns and wants to have polled.
struct Multi::Watch {
  explicit Watch(boost::asio::io_context& context) : descriptor(context) {}
  ~Watch() { descriptor.release(); }

  boost::asio::posix::stream_descriptor descriptor;
  int wanted = 0;   // CURL_POLL_IN and CURL_POLL_OUT.
  int awaited = 0;  // The directions that have a pending wait.
};

Multi::Multi(io::asio::Loop& loop) : loop_(loop), handle_(curl_multi_init()) {
  HANSA_ASSERT(handle_ != nullptr, "libcurl can allocate a multi handle");
  curl_multi_setopt(handle_, CURLMOPT_SOCKETFUNCTION, &Multi::on_socket);
  curl_multi_setopt(handle_, CURLMOPT_SOCKETDATA, this);
  curl_multi_setopt(handle_, CURLMOPT_TIMERFUNCTION, &Multi::on_timer);
  curl_multi_setopt(handle_, CURLMOPT_TIMERDATA, this);
}

Multi::~Multi() {
  while (!observers_.empty()) {
    const auto [easy, observer] = *observers_.begin();
    remove(easy);
    observer->ended(std::nullopt);
  }
  curl_multi_cleanup(handle_);
  loop_.cancel_timer(timer_);
}

void Multi::add(CURL* easy, Observer& observer) {
  observers_.emplace(easy, &observer);
  // libcurl counts the busy connections too, and closes each one that becomes idle above the limit. Its default follows
  // the present number of transfers, which would close most connections between two bursts.
  most_transfers_ = std::max(most_transfers_, std::ssize(observers_));
  curl_multi_setopt(handle_, CURLMOPT_MAXCONNECTS, 2 * most_transfers_ + spare_connections);
  const CURLMcode code = curl_multi_add_handle(handle_, easy);
  HANSA_ASSERT(code == CURLM_OK, "libcurl accepts a new handle outside its callbacks");
}

void Multi::remove(CURL* easy) {
  observers_.erase(easy);
  const CURLMcode code = curl_multi_remove_handle(handle_, easy);
  HANSA_ASSERT(code == CURLM_OK, "libcurl releases a handle outside its callbacks");
}

int Multi::on_socket(CURL* easy, curl_socket_t socket, int wanted, void* self, void*) {
  Multi& multi = *static_cast<Multi*>(self);
  if (wanted == CURL_POLL_REMOVE) {
    multi.watches_.erase(socket);
    return 0;
  }
  auto found = multi.watches_.find(socket);
  if (found == multi.watches_.end()) {
    auto watch = std::make_shared<Watch>(multi.loop_.context());
    boost::system::error_code error;
    watch->descriptor.assign(socket, error);
    // If the kernel cannot poll another socket, this transfer times out. Returning an error would end all transfers.
    if (error) return 0;
    found = multi.watches_.emplace(socket, std::move(watch)).first;
  }
  if (const auto owner = multi.observers_.find(easy); owner != multi.observers_.end()) {
    owner->second->uses_socket(socket);
  }
  found->second->wanted = wanted;
  multi.await_events(found->second);
  return 0;
}

int Multi::on_timer(CURLM*, long milliseconds, void* self) {
  Multi& multi = *static_cast<Multi*>(self);
  multi.loop_.cancel_timer(multi.timer_);
  if (milliseconds >= 0) {
    multi.timer_ = multi.loop_.start_timer(std::chrono::milliseconds(milliseconds), [&multi] {
      multi.drive(CURL_SOCKET_TIMEOUT, 0);
      // libcurl does not repeat a request for a timer that fired just before its own clock reached the deadline.
      long remaining = -1;
      curl_multi_timeout(multi.handle_, &remaining);
      on_timer(multi.handle_, remaining, &multi);
    });
  }
  return 0;
}

void Multi::await_events(const std::shared_ptr<Watch>& watch) {
  using Descriptor = boost::asio::posix::stream_descriptor;
  for (const int direction : {CURL_POLL_IN, CURL_POLL_OUT}) {
    if ((watch->wanted & direction) == 0 || (watch->awaited & direction) != 0) continue;
    watch->awaited |= direction;
    const bool reading = direction == CURL_POLL_IN;
    // The handler must not keep the Watch alive, because libcurl may close the socket and reuse its number in drive().
    auto ready = [this, weak = std::weak_ptr(watch), direction, reading](const boost::system::error_code& error) {
      auto current = weak.lock();
      if (!current) return;
      current->awaited &= ~direction;
      if ((current->wanted & direction) == 0) return;
      const curl_socket_t socket = current->descriptor.native_handle();
      current.reset();
      const int event = reading ? CURL_CSELECT_IN : CURL_CSELECT_OUT;
      drive(socket, error ? CURL_CSELECT_ERR : event);
      if (const auto remaining = weak.lock()) await_events(remaining);
    };
    watch->descriptor.async_wait(reading ? Descriptor::wait_read : Descriptor::wait_write, std::move(ready));
  }
}

void Multi::drive(curl_socket_t socket, int events) {
  int count = 0;
  curl_multi_socket_action(handle_, socket, events, &count);
  while (const CURLMsg* message = curl_multi_info_read(handle_, &count)) {
    if (message->msg != CURLMSG_DONE) continue;
    const CURLcode result = message->data.result;
    Observer* observer = observers_.at(message->easy_handle);
    remove(message->easy_handle);
    observer->ended(result);
  }
}

}  // namespace hansa::http::curl
