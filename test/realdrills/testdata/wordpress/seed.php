<?php
// With ?stories=N, installs the site. With ?editor, creates an account with a draft and prints both.
define('WP_INSTALLING', isset($_GET['stories']));
require __DIR__ . '/wp-load.php';
$password = $_GET['password'];

if (WP_INSTALLING) {
    require ABSPATH . 'wp-admin/includes/upgrade.php';
    wp_install('Drill site', 'admin', 'admin@example.com', true, '', $password);
    update_option('show_avatars', 0);
    update_option('default_pingback_flag', 0);
    $wp_rewrite->set_permalink_structure('/%postname%/');
    delete_option('rewrite_rules'); // the next request generates them
    for ($n = 1; $n <= $_GET['stories']; $n++) {
        $image = "<img src=\"/wp-content/uploads/2026/01/photo-$n.png\">";
        wp_insert_post([
            'post_title' => "Story number $n",
            'post_name' => "story-$n",
            'post_content' => '<p>' . str_repeat('Some text. ', 20 * $n) . "</p>$image",
            'post_status' => 'publish',
            'post_author' => 1,
        ]);
    }
    exit;
}

$name = 'editor' . bin2hex(random_bytes(6));
$user = wp_insert_user(['user_login' => $name, 'user_pass' => $password, 'role' => 'editor']);
$post = wp_insert_post(['post_title' => 'Draft', 'post_author' => $user]);
[$app_password] = WP_Application_Passwords::create_new_application_password($user, ['name' => 'app']);
echo json_encode(['User' => $name, 'AppPassword' => $app_password, 'Post' => $post]);
