<?php
[, $root, $url, $password] = $argv;
$_SERVER['HTTP_HOST'] = parse_url($url, PHP_URL_HOST);
define('WP_INSTALLING', true);
define('WP_SITEURL', $url);
require "$root/wp-load.php";
require "$root/wp-admin/includes/upgrade.php";

wp_install('Blog', 'admin', 'admin@example.com', true, '', $password);
update_option('show_avatars', 0);
$wp_rewrite->set_permalink_structure('/%postname%/');
delete_option('rewrite_rules'); // the next request generates them
