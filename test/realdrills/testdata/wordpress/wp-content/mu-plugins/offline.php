<?php
// WP_HTTP_BLOCK_EXTERNAL still allows requests to the site's own name.
add_filter('pre_http_request', fn() => new WP_Error('offline', 'The drills make no HTTP requests.'));
add_filter('pre_wp_mail', '__return_false');

foreach (['_maybe_update_core', '_maybe_update_plugins', '_maybe_update_themes'] as $check) {
    remove_action('admin_init', $check);
}
