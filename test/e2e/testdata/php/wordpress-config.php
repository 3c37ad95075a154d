<?php
define('DB_USER', 'root');
define('DB_PASSWORD', '');
define('DISABLE_WP_CRON', true);

// The test has no network, and sends no mail.
$wp_filter['pre_http_request'][10][] = ['function' => fn() => new WP_Error('offline'), 'accepted_args' => 0];
$wp_filter['pre_wp_mail'][10][] = ['function' => fn() => false, 'accepted_args' => 0];
